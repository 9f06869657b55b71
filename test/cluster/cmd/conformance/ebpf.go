package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"time"

	"github.com/causeway-net/causeway/test/cluster"
)

const (
	busyNamespace = "busy"
	busyPort      = 7000
	busyInterval  = 5 * time.Millisecond
	busyTimeout   = 10 * time.Second
	busyPod       = `
---
apiVersion: v1
kind: Pod
metadata: {name: %[1]s, namespace: ` + busyNamespace + `}
spec:
  nodeName: %[1]s
  containers: [{name: pause, image: ` + cluster.AgnhostImage + `, args: [pause]}]
`
)

// startEBPF enables the eBPF path. The suites' connections pass its programs, but are too short for a lease. One busy
// connection therefore runs beside them. finish fails if that connection has stalled, or was not offloaded.
func startEBPF(ctx context.Context, c *cluster.Cluster) (finish func() error, err error) {
	if err := c.EnableEBPF(ctx); err != nil {
		return nil, err
	}
	pods, err := startBusyPods(ctx, c)
	if err != nil {
		return nil, err
	}
	client, server, err := connect(pods[0], pods[1])
	if err != nil {
		return nil, err
	}
	running, stop := context.WithCancel(ctx)
	result := make(chan error, 1)
	var sent uint64
	go func() {
		defer client.Close()
		defer server.Close()
		var err error
		for err == nil && running.Err() == nil {
			err = errors.Join(pass(client, server), pass(server, client))
			sent += 2
			time.Sleep(busyInterval)
		}
		result <- err
	}()
	return func() error {
		stop()
		if err := <-result; err != nil {
			return fmt.Errorf("the busy connection: %w", err)
		}
		offloaded, err := c.OffloadedPackets(ctx)
		fmt.Printf("the busy connection has sent %d packets through two nodes, and the nodes have forwarded %d with eBPF\n", sent, offloaded)
		if err == nil && offloaded == 0 {
			err = errors.New("no packet was offloaded")
		}
		return err
	}, nil
}

// startBusyPods returns one pod on each of two nodes.
func startBusyPods(ctx context.Context, c *cluster.Cluster) ([]*cluster.Pod, error) {
	manifests := "{apiVersion: v1, kind: Namespace, metadata: {name: " + busyNamespace + "}}\n---\n" +
		"{apiVersion: v1, kind: ServiceAccount, metadata: {name: default, namespace: " + busyNamespace + "}}"
	for _, n := range c.Nodes()[:2] {
		manifests += fmt.Sprintf(busyPod, n.Name())
	}
	if err := c.Apply(ctx, manifests); err != nil {
		return nil, err
	}
	if _, err := c.Kubectl(ctx, "--namespace="+busyNamespace, "wait", "--for=condition=Ready", "--timeout=2m", "pods", "--all"); err != nil {
		return nil, err
	}
	return c.Pods(ctx, busyNamespace, "")
}

func connect(from, to *cluster.Pod) (client, server net.Conn, err error) {
	at := netip.AddrPortFrom(to.Addr(false), busyPort).String()
	var l net.Listener
	err = to.Do(func() (err error) {
		l, err = net.Listen("tcp", at)
		return err
	})
	if err != nil {
		return nil, nil, err
	}
	defer l.Close()
	err = from.Do(func() (err error) {
		client, err = net.DialTimeout("tcp", at, busyTimeout)
		return err
	})
	if err != nil {
		return nil, nil, err
	}
	server, err = l.Accept()
	return client, server, err
}

// pass sends one byte, and receives it.
func pass(from, to net.Conn) error {
	var b [1]byte
	if _, err := from.Write(b[:]); err != nil {
		return err
	}
	if err := to.SetReadDeadline(time.Now().Add(busyTimeout)); err != nil {
		return err
	}
	_, err := io.ReadFull(to, b[:])
	return err
}
