package campaign

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"time"

	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/topology/fabric"
)

func dial(from *lab.Pod, network string, to netip.AddrPort) (conn net.Conn, err error) {
	err = from.Do(func() (err error) {
		// No keepalives: their loss during an excused fault would close the connection.
		conn, err = (&net.Dialer{Timeout: recoveryTimeout, KeepAlive: -1}).Dial(network, to.String())
		return err
	})
	return conn, err
}

// exchange sends size bytes and waits for their return.
func exchange(conn net.Conn, size int, timeout time.Duration) error {
	if err := conn.SetDeadline(time.Now().Add(timeout)); err != nil {
		return err
	}
	message := make([]byte, size)
	if _, err := conn.Write(message); err != nil {
		return err
	}
	_, err := io.ReadFull(conn, message)
	return err
}

// reach waits until a client gets a reply from each address of a server.
func reach(ctx context.Context, client, server *lab.Pod) error {
	for _, address := range server.Addresses {
		if err := reachAddress(ctx, client, address.Addr()); err != nil {
			return fmt.Errorf("%s: %w", server, err)
		}
	}
	return nil
}

func reachAddress(ctx context.Context, client *lab.Pod, address netip.Addr) error {
	return await(ctx, fmt.Sprintf("%s reaches %s", client, address), func() error {
		conn, err := dial(client, "udp", netip.AddrPortFrom(address, portAllowed))
		if err != nil {
			return err
		}
		defer conn.Close()
		return exchange(conn, 1, lab.Slow(500*time.Millisecond))
	})
}

func (ps *probes) connectTCP(ctx context.Context, client, server *lab.Pod) error {
	for _, address := range server.Addresses {
		conn, err := dial(client, "tcp", netip.AddrPortFrom(address.Addr(), portAllowed))
		if err != nil {
			return err
		}
		context.AfterFunc(ctx, func() { conn.Close() })
		ps.tcp = append(ps.tcp, conn)
	}
	return nil
}

// checkConnections returns nil if the TCP connections from the start of the run still work, and all short-lived pods are reachable.
func (b *testbed) checkConnections(ctx context.Context) error {
	var errs []error
	for _, conn := range b.probes.tcp {
		if err := exchange(conn, 1, recoveryTimeout); err != nil {
			errs = append(errs, fmt.Errorf("established TCP connection: %w", err))
		}
	}
	for _, to := range b.hosts {
		for _, pod := range to.transient {
			for _, from := range b.probes.senders(to) {
				if err := reach(ctx, from.client, pod); err != nil {
					return errors.Join(append(errs, err)...)
				}
			}
		}
	}
	return errors.Join(errs...)
}

// checkOffload waits until every node has offloaded the long flows between its own pods, if the lab uses the offload.
func (b *testbed) checkOffload(ctx context.Context) error {
	const localFlows = 4 // two servers, two families
	if !b.FlowOffload && !b.EBPF {
		return nil
	}
	return await(ctx, "offloaded connections", func() error {
		for _, h := range b.hosts {
			st, err := fabric.Status(ctx, h.node)
			if err != nil {
				return err
			}
			o := st.FlowOffload
			if o == nil || o.Connections == nil || *o.Connections < localFlows || b.EBPF && o.Packets == 0 {
				return fmt.Errorf("%s has fewer than %d: %+v", h, localFlows, o)
			}
			h.offloaded.add(o.Packets)
		}
		return nil
	})
}

// offloadCount adds up the counters of a node's successive agents. It lacks the packets between a reading and a restart.
type offloadCount struct{ last, sum uint64 }

func (c *offloadCount) add(counter uint64) {
	if counter < c.last {
		c.last = 0
	}
	c.sum += counter - c.last
	c.last = counter
}

// printOffloaded prints the packets that have taken the eBPF path, if the lab uses it.
func (b *testbed) printOffloaded() {
	var sum uint64
	for _, h := range b.hosts {
		sum += h.offloaded.sum
	}
	if b.EBPF {
		fmt.Fprintf(b.Out, "the nodes have forwarded at least %d packets with eBPF\n", sum)
	}
}
