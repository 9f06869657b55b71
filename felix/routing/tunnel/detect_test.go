package tunnel

import (
	"bytes"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/test/sandbox"
)

func detecting(k model.Tunnel) []model.TunnelDevice {
	dev := deviceOf(k, 1, 2)
	dev.DetectOffload = true
	return []model.TunnelDevice{dev}
}

func (n *netns) setChecksum(link string, on bool) {
	n.run(func() {
		if err := n.k.(*rtnetlink).tx.SetChecksum(link, on); err != nil {
			n.t.Error(err)
		}
	})
}

// expectOffload waits until the kernel and the status have the setting, and the reason contains the text.
func (n *netns) expectOffload(d *Devices, k model.Tunnel, setting, reason string) {
	n.t.Helper()
	sandbox.Eventually(n.t, func() string {
		var l *linkState
		var err error
		n.run(func() { l, err = n.k.link(k.Device()) })
		s := d.Status()
		if err != nil || l == nil || l.offload != (setting == "on") || len(s) != 1 || s[0].Offload != setting || !strings.Contains(s[0].OffloadReason, reason) {
			return fmt.Sprintf("want %s because of %q; kernel %+v (%v), status %#v", setting, reason, l, err, s)
		}
		return ""
	})
}

// TestOffloadFollowsUnderlay changes the links below a tunnel. A second VXLAN device serves as a NIC with an unknown driver.
func TestOffloadFollowsUnderlay(t *testing.T) {
	t.Parallel()
	const k = model.TunnelVXLAN4
	n := newNetNS(t)
	for _, command := range []string{
		"link add br0 up type bridge", "link add up0 up master br0 type veth peer name far0", "link set far0 up",
		"link add mv0 up link br0 type macvlan", "addr add 10.0.0.1/24 dev mv0", "link add nic1 up type vxlan id 9 dstport 9999",
	} {
		n.ip(command)
	}
	d := n.devices(discard)
	stop := startIn(t, n, d)
	d.Set(detecting(k))
	n.expectOffload(d, k, "on", "supported by up0 (veth)")

	n.ip("link set nic1 master br0")
	n.expectOffload(d, k, "off", "driver vxlan of nic1 is not known to work")
	n.setChecksum("nic1", false)
	n.expectOffload(d, k, "on", "nic1 (vxlan, checksums in software), up0 (veth)")
	n.ip("link set nic1 nomaster")
	n.ip("route add 10.0.0.2 nexthop dev mv0 nexthop dev nic1")
	n.setChecksum("nic1", true)
	n.expectOffload(d, k, "off", "driver vxlan of nic1")

	forced := deviceOf(k, 1, 2)
	forced.ChecksumOffload = true
	d.Set([]model.TunnelDevice{forced})
	n.expectOffload(d, k, "on", overridden)
	n.ip("link del nic1")
	d.Set([]model.TunnelDevice{deviceOf(k, 1, 2)})
	n.expectOffload(d, k, "off", overridden)
	d.Set(detecting(k))
	n.expectOffload(d, k, "on", "supported by up0 (veth)")

	stop()
	var log bytes.Buffer
	d = n.devices(slog.New(slog.NewTextHandler(&log, nil)))
	stop = startIn(t, n, d)
	d.Set(detecting(k))
	n.expectOffload(d, k, "on", "supported by up0 (veth)")
	stop()
	if strings.Contains(log.String(), "tunnel device changed") {
		t.Errorf("a restart wrote to the device:\n%s", &log)
	}
}

// TestOffloadWithOuterNAT masquerades the outer packets, as in kubernetes#88986 and calico#4865.
func TestOffloadWithOuterNAT(t *testing.T) {
	t.Parallel()
	for k, counter := range map[model.Tunnel]string{model.TunnelVXLAN4: "UdpInCsumErrors", model.TunnelVXLAN6: "Udp6InCsumErrors"} {
		t.Run(k.String(), func(t *testing.T) {
			t.Parallel()
			p := newPair(t, k == model.TunnelVXLAN6)
			n := p[0]
			n.setChecksum("up0", false) // otherwise the receiver of a veth verifies no checksum
			natFile := filepath.Join(t.TempDir(), "nat")
			start := func() (*Devices, func()) {
				d := New(Config{Log: discard, Resync: 500 * time.Millisecond, NATFile: natFile})
				stop := startIn(t, n, d)
				d.Set(detecting(k))
				return d, stop
			}
			far := p[1].devices(discard)
			startIn(t, p[1], far)
			far.Set([]model.TunnelDevice{deviceOf(k, 2, 1)})
			p[1].expectOffload(far, k, "off", overridden)
			d, stop := start()
			n.expectOffload(d, k, "on", "up0")
			from, to := peerOf(k, 1).Addr.String(), peerOf(k, 2).Addr.String()
			n.ip("route add " + to + " dev " + k.Device())
			p[1].ip("route add " + from + " dev " + k.Device())
			var server net.PacketConn
			p[1].run(func() { server = listen(t, to) })
			if t.Failed() {
				return
			}
			defer server.Close()
			// delivered sends one datagram of a new flow.
			delivered := func() bool {
				n.run(func() {
					if client, err := net.ListenPacket("udp", net.JoinHostPort(from, "0")); err == nil {
						defer client.Close()
						_, _ = client.WriteTo([]byte("causeway"), server.LocalAddr())
					}
				})
				_ = server.SetReadDeadline(time.Now().Add(100 * time.Millisecond))
				_, _, err := server.ReadFrom(make([]byte, 100))
				return err == nil
			}
			nft := func(commands string) { sandbox.In(t, n.name, "nft", commands) }

			nft("add table inet host; add chain inet host out { type nat hook postrouting priority srcnat; }; " +
				"add rule inet host out oifname " + k.Device() + " masquerade fully-random")
			sandbox.Until(t, "a datagram with NAT of the inner packet arrives", delivered)
			stop()
			d, stop = start()
			n.expectOffload(d, k, "on", "up0")

			nft("add rule inet host out udp dport 4789 masquerade fully-random")
			delivered()
			t.Logf("the receiver, with offload and NAT of the outer packet: %s", sandbox.In(t, p[1].name, "nstat", "-asz", counter))
			n.expectOffload(d, k, "off", "a NAT rule of the host")
			sandbox.Until(t, "a datagram without offload arrives", delivered)

			// The next agent keeps the result, although conntrack has no entry for its port.
			stop()
			d, _ = start()
			moved := detecting(k)
			moved[0].Port = 8472
			d.Set(moved)
			n.expectOffload(d, k, "off", "exempt UDP port 8472")
		})
	}
}
