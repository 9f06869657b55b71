package main

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/topology/fabric"
)

const offloadManifest = `apiVersion: projectcalico.org/v3
kind: FelixConfiguration
metadata: {name: default}
spec: {nftablesMode: Enabled, nftablesFlowTableOffload: All, nftablesFlowTableDataIfacePattern: ^eth}
`

// bench is the lab with one pod on each of Causeway's nodes. Its methods prepare the paths, in the order of this file.
type bench struct{ fabric.Fabric }

func up(ctx context.Context, binDir string) (*bench, error) {
	topology, err := lab.Load("test/bench/instructions/instructions.clab.yml")
	if err != nil {
		return nil, err
	}
	l, err := lab.Up(ctx, topology, lab.Options{BinDir: binDir, Ephemeral: true})
	if err != nil {
		return nil, err
	}
	b := &bench{fabric.Fabric{Lab: l}}
	if err := fabric.Poll(ctx, "BGP", func() error { return b.Established(ctx) }); err != nil {
		return nil, err
	}
	return b, b.AddPods(ctx, 1)
}

func (b *bench) normal(ctx context.Context) (path, error) {
	if err := b.await(ctx, "the policy", func(st status.Status) bool { return st.Policy.Policies > 0 }); err != nil {
		return path{}, err
	}
	return b.routePods(ctx, false)
}

func (b *bench) offloaded(ctx context.Context) (path, error) {
	if err := os.WriteFile(filepath.Join(b.Shared("manifests"), "felix.yaml"), []byte(offloadManifest), 0o644); err != nil {
		return path{}, err
	}
	if err := b.await(ctx, "the flowtable", func(st status.Status) bool { return st.FlowOffload != nil && st.FlowOffload.Pods > 0 }); err != nil {
		return path{}, err
	}
	return b.routePods(ctx, false)
}

func (b *bench) asymmetric(ctx context.Context) (path, error) { return b.routePods(ctx, true) }

func (b *bench) plain(ctx context.Context) (path, error) {
	var pods []*lab.Pod
	for i, name := range []string{"p1", "p2"} {
		node, number := b.Node(name), i+3
		pod, err := node.NewSandbox(ctx, name+"-pod", lab.PodOptions{})
		if err != nil {
			return path{}, err
		}
		err = errors.Join(
			sh(ctx, node, "ip link add pod up type veth peer name eth0 netns %s; ip address add 10.62.%d.1/24 dev pod", pod.Name, number),
			sh(ctx, pod, "ip link set eth0 up; ip address add 10.62.%[1]d.2/24 dev eth0; ip route add default via 10.62.%[1]d.1", number),
			sh(ctx, b.Node("r"), "ip route add 10.62.%[1]d.0/24 via 10.60.%[1]d.2", number),
		)
		if err != nil {
			return path{}, err
		}
		pods = append(pods, pod)
	}
	return path{pods[0], pods[1], netip.MustParseAddr("10.62.4.2")}, nil
}

func (b *bench) hosts(context.Context) (path, error) {
	return path{b.Node("p1"), b.Node("p2"), netip.MustParseAddr("10.60.4.2")}, nil
}

// routePods makes the router deliver to each pod on the uplink that its node's hash selects, or on the other one.
func (b *bench) routePods(ctx context.Context, other bool) (path, error) {
	for i, pod := range b.Pods {
		own, peer := pod.Address(false), b.Pods[1-i].Address(false)
		query := fmt.Sprintf("ip route get %s from %s iif $(ip route get %[2]s | grep -o 'cali[^ ]*')", peer, own)
		route, err := pod.Node().Exec(ctx, "sh", "-ec", query)
		if err != nil {
			return path{}, err
		}
		network := "10.60"
		if strings.Contains(route, "dev eth2") != other {
			network = "10.61"
		}
		if err := sh(ctx, b.Node("r"), "ip route replace %s via %s.%d.2", own, network, i+1); err != nil {
			return path{}, err
		}
	}
	return path{b.Pods[0], b.Pods[1], b.Pods[1].Address(false)}, nil
}

// await waits until the status of each agent is ready.
func (b *bench) await(ctx context.Context, what string, ready func(status.Status) bool) error {
	ctx, cancel := context.WithTimeout(ctx, lab.Slow(time.Minute))
	defer cancel()
	return fabric.Poll(ctx, what, func() error {
		for _, n := range b.Agents() {
			st, err := fabric.Status(ctx, n)
			if err != nil {
				return err
			}
			if !ready(st) {
				return fmt.Errorf("%s is not ready; problems: %v", n, st.Problems)
			}
		}
		return nil
	})
}

// executor is a pod or a node.
type executor interface {
	Exec(context.Context, ...string) (string, error)
}

func sh(ctx context.Context, on executor, format string, args ...any) error {
	_, err := on.Exec(ctx, "sh", "-ec", fmt.Sprintf(format, args...))
	return err
}
