package egress

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

// statusDelay is the time from the end of ADD until the test writes the Pod's addresses. kubelet writes them after it
// has started the containers.
const statusDelay = 500 * time.Millisecond

// firstAction starts pods on all nodes at once. Each connects with both families when its ADD returns, and is then
// deleted. Half of the clients have their own annotations. Other pods in between reuse the clients' addresses.
func firstAction(t *testing.T, f *fabric) {
	const workersPerNode, otherEvery = 4, 10
	ctx := scenario.Context(t, 10*time.Minute)
	var next, made, repeated atomic.Int64
	var workers sync.WaitGroup
	for _, n := range f.Agents() {
		own := nodeAddresses(t, n)
		for range workersPerNode {
			workers.Go(func() {
				for i := next.Add(1); i <= int64(*podCount) && !t.Failed(); i = next.Add(1) {
					namespace, annotations := clientNamespace, map[string]string(nil)
					if i%2 == 0 {
						namespace, annotations = otherNamespace, selects("partner")
					}
					again, err := f.kube.connectAtOnce(ctx, n, namespace, fmt.Sprint("first-", i), annotations, partner, egressAddress)
					made.Add(int64(len(partner)))
					repeated.Add(int64(again))
					if err == nil && i%otherEvery == 0 {
						_, err = f.kube.connectAtOnce(ctx, n, otherNamespace, fmt.Sprint("between-", i), nil, public, own)
					}
					if err != nil {
						t.Error(err)
					}
				}
			})
		}
	}
	workers.Wait()
	t.Logf("%d pods opened %d connections; %d of them had to repeat their SYN", made.Load()/int64(len(partner)), made.Load(), repeated.Load())
}

// connectAtOnce runs one pod, and returns the number of its connections that lost their first SYN or its reply.
func (k *kubernetes) connectAtOnce(ctx context.Context, n *lab.Node, namespace, name string, annotations map[string]string, to, want pair) (repeated int, err error) {
	pod, err := k.attach(ctx, n, namespace, name, annotations)
	if err != nil {
		return 0, err
	}
	written := make(chan error, 1)
	timer := time.AfterFunc(statusDelay, func() { written <- k.SetRunning(ctx, namespace, name, pod.Addresses) })
	var wg sync.WaitGroup
	var errs [len(to)]error
	var retransmitted [len(to)]bool
	for i := range to {
		wg.Go(func() { retransmitted[i], errs[i] = connectOnce(pod, to[i], want[i]) })
	}
	wg.Wait()
	for _, yes := range retransmitted {
		if yes {
			repeated++
		}
	}
	if !timer.Stop() {
		err = <-written
	}
	if err = errors.Join(err, errors.Join(errs[:]...), k.removePod(ctx, pod)); err != nil {
		return repeated, fmt.Errorf("%s at %s: %w", pod, pod.Addresses, err)
	}
	return repeated, nil
}

func connectOnce(pod *lab.Pod, to, want netip.Addr) (retransmitted bool, err error) {
	c, err := dial(pod, "tcp", to, portSource, time.Minute)
	if err != nil {
		return false, err
	}
	defer c.Close()
	err = control(c, func(fd int) error {
		info, err := unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO)
		retransmitted = err == nil && info.Total_retrans > 0
		return err
	})
	got, readErr := readSource(c, time.Minute)
	if err = errors.Join(err, readErr); err == nil && got != want {
		err = fmt.Errorf("WRONG SOURCE %s, want %s", got, want)
	}
	return retransmitted, err
}
