package campaign

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"syscall"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/causeway-net/causeway/internal/datastore/watch/kube"
	"github.com/causeway-net/causeway/test/lab/kubelab"
	"github.com/causeway-net/causeway/test/topology/fabric"
)

// The faults of the controller excuse no packet.
var podStreamFaults = []faultKind{
	{"replica-restart", false, restartReplica},
	{"replica-stall", false, stallReplica},
	{"controller-freeze", false, freezeController},
}

// startController starts the controller on the outside host, if the lab needs it. With Setup.PodStream it has two
// replicas, which the agents reach through the fabric: one by IPv4 and one by IPv6.
func (b *testbed) startController(ctx context.Context) error {
	if b.kubernetes == nil || !b.Egress && !b.PodStream && !b.Persistent || b.PodStream && b.oldRelease {
		return nil
	}
	flags := func(replica int) []string {
		address := netip.AddrPortFrom(nodeAddresses(outsideNumber)[replica], 5473)
		stream := choose(b.PodStream, []string{"--health-address=127.0.0.1:0", "--pod-stream-min-nodes=0", "--pod-stream-address=" + address.String()}, nil)
		return append(stream, choose(b.Persistent, []string{"--persistent-address-grace=" + persistentGrace.String()}, nil)...)
	}
	outside := b.lab.Node("outside")
	daemon, err := b.kubernetes.Controller(ctx, outside, holders[0], flags(0)...)
	if err != nil {
		return err
	}
	if b.replicas = []*process{{daemon: daemon}}; b.PodStream {
		b.replicas = append(b.replicas, &process{daemon: kubelab.Replica(outside, "controller2", flags(1)...)})
	}
	for _, p := range b.replicas {
		if err := p.start(ctx); err != nil {
			return err
		}
		b.background.Go(func() {
			p.supervise(ctx, func(_ time.Time, exit string) { b.failed.add(fmt.Errorf("%s exited: %s", p.daemon.Name, exit)) })
		})
	}
	return nil
}

func restartReplica(ctx context.Context, f *fault) error {
	p, signal, pause := f.replicas[f.variant%2], choose(f.variant/2%2 == 0, syscall.SIGKILL, syscall.SIGTERM), f.length(3*time.Second)
	p.mu.Lock()
	defer p.mu.Unlock()
	defer f.begin(ctx, nil, "%s: %s, down for %s", p.daemon.Name, signal, pause)()
	return p.restart(ctx, signal, func() error { sleep(ctx, pause); return nil })
}

func stallReplica(ctx context.Context, f *fault) error {
	p, pause := f.replicas[f.variant%2], f.length(8*time.Second)
	return p.frozen(ctx, func() error {
		defer f.begin(ctx, nil, "%s for %s", p.daemon.Name, pause)()
		sleep(ctx, pause)
		return nil
	})
}

// freezeController stops both replicas until all agents watch the pods themselves.
func freezeController(ctx context.Context, f *fault) error {
	return f.replicas[0].frozen(ctx, func() error {
		return f.replicas[1].frozen(ctx, func() error {
			defer f.begin(ctx, nil, "")()
			return f.awaitPodSource(ctx, kube.PodsFromWatch, f.hosts...)
		})
	})
}

// frozen calls meanwhile between SIGSTOP and SIGCONT.
func (p *process) frozen(ctx context.Context, meanwhile func() error) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := p.daemon.Signal(ctx, syscall.SIGSTOP); err != nil {
		return err
	}
	return errors.Join(meanwhile(), p.daemon.Signal(ctx, syscall.SIGCONT))
}

func (b *testbed) awaitPodSource(ctx context.Context, source string, hosts ...*host) error {
	return await(ctx, "pods from the "+source, func() error {
		for _, h := range hosts {
			st, err := fabric.Status(ctx, h.node)
			if err != nil {
				return err
			}
			if !strings.HasPrefix(st.Source.Pods, source) || st.Source.PodsOutdated {
				return fmt.Errorf("%s has its pods from %q: %s", h, st.Source.Pods, st.Source.PodsFault)
			}
		}
		return nil
	})
}

// checkPodStream waits until all agents receive the pods from the controller.
func (b *testbed) checkPodStream(ctx context.Context) error {
	if !b.PodStream || b.oldRelease {
		return nil
	}
	return b.awaitPodSource(ctx, kube.PodsFromController, b.hosts...)
}

// switchLabels allows or denies portSwitched by a label of the clients, which reaches the other nodes in the pod stream.
func switchLabels(ctx context.Context, f *fault) error {
	f.settingsMu.Lock()
	defer f.settingsMu.Unlock()
	f.settings.switchedOpen = !f.settings.switchedOpen
	defer f.begin(ctx, nil, "labels of the clients: %s", choose(f.settings.switchedOpen, switchedOpen, "denied"))()
	patch := fmt.Appendf(nil, `{"metadata": {"labels": {"switched": "%t"}}}`, f.settings.switchedOpen)
	return retry(ctx, "label the clients", func() error {
		for _, h := range f.hosts {
			if _, err := f.kubernetes.Core.Pods(h.client.Namespace).Patch(ctx, h.client.Name, types.MergePatchType, patch, metav1.PatchOptions{}); err != nil {
				return err
			}
		}
		return nil
	})
}
