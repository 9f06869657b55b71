package server

import (
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/test/sandbox"
)

// TestRepairAfterNotification changes the host's end of a link, as systemd and network managers do.
func TestRepairAfterNotification(t *testing.T) {
	r := newRig(t)
	r.config.Resync = time.Hour
	r.start()
	l, rt := r.list("1.1.0", ""), runtime("c1", sandbox.Pod(t))
	r.add(l, rt)
	for _, command := range []string{
		"sysctl -qw net.ipv4.conf.HOST.rp_filter=2", "sysctl -qw net.ipv4.conf.HOST.proxy_arp=0", "sysctl -qw net.ipv6.conf.HOST.forwarding=0",
		"ip link set HOST address 02:00:00:00:00:01", "ip -6 address flush dev HOST", "ip route flush table all protocol 83",
	} {
		sandbox.Run(t, "sh", "-ec", strings.ReplaceAll(command, "HOST", hostNameOf(rt)))
		poll.Until(t, "the repair of "+command, func() bool {
			return strings.Contains(sandbox.Run(t, "ip", "route", "show", "table", "all"), "proto 83") && r.check(l, rt) == nil
		})
	}
	r.del(l, rt)
	r.clean()
}

// TestVanishedLink removes links without a DEL.
func TestVanishedLink(t *testing.T) {
	r := newRig(t)
	r.config.Resync = time.Hour
	s := r.start()
	l := r.list("1.1.0", "")
	for _, c := range []struct {
		command          string
		persistent, kept bool
	}{
		{"ip link delete HOST", true, false},
		{"ip link delete HOST", false, true},
		{"true", true, true},
		{"ip link set HOST alias ''", true, true}, // as Calico's links
	} {
		rt := runtime("c1", sandbox.Pod(t))
		r.add(l, rt)
		ep := r.ipam.Endpoints()[0]
		if c.persistent {
			ep.Owner = model.AddressOwner{Kind: model.KindVirtualMachine, Name: "vm"}
			r.ipam.mu.Lock()
			r.ipam.eps[ep.Key] = ep
			r.ipam.mu.Unlock()
		}
		sandbox.Run(t, "sh", "-ec", strings.ReplaceAll(c.command, "HOST", ep.HostInterface))
		s.mendLinks(t.Context(), nil, true)
		if _, kept := r.ipam.Endpoint(ep.Key); kept != c.kept {
			t.Fatalf("%+v: the endpoint is kept: %t", c, kept)
		}
		if !c.kept {
			r.clean()
		}
		r.del(l, rt)
	}
	r.clean()
}
