package birdtormd5

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/topology/operator"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

// denySources has verbs for the direction and for the rules that precede the final Allow.
const denySources = "{apiVersion: projectcalico.org/v3, kind: GlobalNetworkPolicy, metadata: {name: sources}, " +
	"spec: {selector: all(), %s: [%s{action: Allow}]}}"

// policies forbids the packets of each node's second pod, first at ingress and then at egress.
func policies(t *testing.T, f *scenario.Fabric) {
	var rules string
	for node, backend := range map[string]string{"n1": "iptables", "n2": "nftables"} {
		if got := operator.Status(t, f.Node(node)).Policy.Backend; !strings.HasPrefix(got, backend) {
			t.Fatalf("%s has the backend %q, want %s", node, got, backend)
		}
		for _, address := range f.Node(node).Pods()[1].Addresses {
			rules += fmt.Sprintf("{action: Deny, source: {nets: ['%s']}}, ", address)
		}
	}
	m := operator.ManifestsOf(f)
	awaitSecondPods(t, f, true)
	for _, direction := range []string{"ingress", "egress"} {
		m.Write(t, "policy.yaml", fmt.Sprintf(denySources, direction, rules))
		awaitSecondPods(t, f, false)
		m.Remove(t, "policy.yaml")
		awaitSecondPods(t, f, true)
	}
}

// awaitSecondPods waits until the datagrams of each node's second pod reach the other node, or until they do not.
// The first pod's datagram must always arrive. It is sent last, so it also marks the end of an attempt.
func awaitSecondPods(t *testing.T, f *scenario.Fabric, allowed bool) {
	t.Helper()
	for from, to := range map[string]string{"n1": "n2", "n2": "n1"} {
		senders, target := f.Node(from).Pods(), f.Node(to).Pods()[0]
		for _, v6 := range families {
			want := senders[0].Address(v6)
			if allowed {
				want = senders[1].Address(v6)
			}
			scenario.Eventually(t, time.Minute, fmt.Sprintf("%s reaches %s: %t", senders[1], target, allowed), func() error {
				receiver := operator.Listen(t, target, target.Address(v6))
				if err := errors.Join(send(senders[1], receiver.At), send(senders[0], receiver.At)); err != nil {
					return err
				}
				first, err := receiver.Next(time.Second)
				if err == nil && first != want {
					err = fmt.Errorf("the first datagram is from %s, want %s", first, want)
				}
				return err
			})
		}
	}
}

func send(from *lab.Pod, to netip.AddrPort) error {
	return from.Do(func() error {
		conn, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(to))
		if err != nil {
			return err
		}
		defer conn.Close()
		_, err = conn.Write([]byte("probe"))
		return err
	})
}
