package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/causeway-net/causeway/test/cluster"
	"github.com/causeway-net/causeway/test/lab/traffic"
	"github.com/causeway-net/causeway/test/sandbox"
)

// uplink is a second link of the client's node, to the ToR of the remote pod. Its AS path is shorter than the one through
// the spine, so it carries the traffic between the two pods until it fails.
type uplink struct {
	name              string // of both ends. Calico's address detection skips the prefix "veth", so the node keeps its address
	torAddr, nodeAddr string
	bfd               bool
}

var (
	plainUplink = uplink{name: "veth-plain", torAddr: "172.30.3.1", nodeAddr: "172.30.3.2"}
	bfdUplink   = uplink{name: "veth-bfd", torAddr: "172.30.4.1", nodeAddr: "172.30.4.2", bfd: true}

	// routingWait exceeds the restart time of graceful restart, for which a peer may keep stale routes.
	routingWait = sandbox.Wait{Timeout: 3 * time.Minute, Interval: 100 * time.Millisecond}
)

const (
	remoteRack = 2
	remoteASN  = 65002
	streamRate = 200 // packets per second
)

// measureUplink measures the outage at the defaults, and then with BFD. A product without BFD has one figure for both rows.
func (r *round) measureUplink(ctx context.Context) error {
	outage, err := r.failUplink(ctx, plainUplink)
	if err != nil {
		return err
	}
	r.add(uplinkDefault, outage.Seconds())
	if r.product.bfdManifest != "" {
		if err := r.startBFD(ctx); err != nil {
			return err
		}
		if outage, err = r.failUplink(ctx, bfdUplink); err != nil {
			return fmt.Errorf("with BFD: %w", err)
		}
	}
	r.add(uplinkBFD, outage.Seconds())
	return nil
}

func (r *round) startBFD(ctx context.Context) error {
	root, err := cluster.Repository()
	if err != nil {
		return err
	}
	if _, err := r.cluster.Kubectl(ctx, "apply", "-f", filepath.Join(root, r.product.bfdManifest)); err != nil {
		return err
	}
	return awaitOutput(ctx, r.cluster.ToR(remoteRack), "Client: bfd", "vtysh", "-c", "show zebra client")
}

// host is a node or a router.
type host interface {
	Exec(ctx context.Context, command ...string) (string, error)
}

func awaitOutput(ctx context.Context, h host, want string, command ...string) error {
	return routingWait.Poll(ctx, func() error {
		out, err := h.Exec(ctx, command...)
		if err == nil && !strings.Contains(out, want) {
			return fmt.Errorf("%s: %q lacks %q: %s", h, command, want, out)
		}
		return err
	})
}

// addUplink creates the link and its BGP session, and waits until both directions use it.
func (r *round) addUplink(ctx context.Context, u uplink) error {
	node, tor := r.client.Node, r.cluster.ToR(remoteRack)
	link := netlink.NewVeth(netlink.NewLinkAttrs())
	link.Name, link.PeerName, link.PeerNamespace = u.name, u.name, netlink.NsPid(tor.InitPID())
	if err := node.Do(func() error { return netlink.LinkAdd(link) }); err != nil {
		return fmt.Errorf("link %s: %w", u.name, err)
	}
	for addr, h := range map[string]host{u.nodeAddr: node, u.torAddr: tor} {
		if _, err := h.Exec(ctx, "sh", "-c", fmt.Sprintf("ip address add %s/30 dev %s && ip link set %[2]s up", addr, u.name)); err != nil {
			return err
		}
	}
	neighbor := "neighbor " + u.nodeAddr
	frr := []string{"configure", fmt.Sprint("router bgp ", remoteASN), neighbor + " peer-group NODES4", neighbor + " passive"}
	spec := fmt.Sprintf("node: %s, peerIP: %s, asNumber: %d, sourceAddress: None", node, u.torAddr, remoteASN)
	if u.bfd {
		frr = append(frr, neighbor+" bfd")
		spec += ", failureDetectionMode: BFDIfDirectlyConnected"
	}
	if _, err := tor.Vtysh(ctx, frr...); err != nil {
		return err
	}
	if err := r.cluster.Apply(ctx, fmt.Sprintf("apiVersion: %s\nkind: BGPPeer\nmetadata: {name: %s}\nspec: {%s}\n", r.product.apiVersion, u.name, spec)); err != nil {
		return err
	}
	if u.bfd {
		if err := awaitOutput(ctx, tor, "Status: up", "vtysh", "-c", "show bfd peers"); err != nil {
			return err
		}
	}
	if err := awaitOutput(ctx, node, u.name, "ip", "route", "get", r.remote.Addr(false).String()); err != nil {
		return err
	}
	return awaitOutput(ctx, tor, u.name, "ip", "route", "get", r.client.Addr(false).String())
}

// silence drops all IP packets of a link, which keeps its carrier.
const silence = `table inet %[1]s {
	chain ingoing { type filter hook prerouting priority raw; iifname %[1]q drop; }
	chain outgoing { type filter hook postrouting priority raw; oifname %[1]q drop; }
}`

// failUplink adds an uplink and silences it. It returns the longer outage of the two directions.
func (r *round) failUplink(ctx context.Context, u uplink) (outage time.Duration, err error) {
	if err := r.addUplink(ctx, u); err != nil {
		return 0, err
	}
	var streams []*traffic.Stream
	for from, to := range map[*cluster.Pod]*cluster.Pod{r.client: r.remote, r.remote: r.client} {
		var s *traffic.Stream
		if s, err = traffic.Start(ctx, traffic.Config{From: from, To: to, Target: to.Addr(false), PPS: streamRate}); err != nil {
			break
		}
		streams = append(streams, s)
	}
	if err == nil {
		err = awaitDelivery(ctx, streams)
	}
	if err == nil {
		_, err = r.cluster.ToR(remoteRack).Exec(ctx, "nft", fmt.Sprintf(silence, u.name))
	}
	if err == nil {
		err = awaitDelivery(ctx, streams)
	}
	for _, s := range streams {
		report := s.Stop()
		if err == nil && report.Lost == 0 {
			err = errors.New("a stream did not use the uplink: " + report.String())
		}
		r.progress(fmt.Sprintf("outage of %s from %s to %s", report.LongestOutage, report.From, report.To))
		outage = max(outage, time.Duration(report.LongestOutage))
	}
	return outage, err
}

// awaitDelivery waits until each stream in turn has delivered another half second of packets.
func awaitDelivery(ctx context.Context, streams []*traffic.Stream) error {
	for _, s := range streams {
		want := s.Received() + streamRate/2
		err := routingWait.Poll(ctx, func() error {
			if s.Received() < want {
				return fmt.Errorf("a stream stalls after %d of %d packets", s.Received(), s.Sent())
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}
