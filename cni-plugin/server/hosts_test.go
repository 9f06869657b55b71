package server

import (
	"strings"
	"testing"

	"github.com/causeway-net/causeway/test/sandbox"
)

// TestInheritedSysctls attaches pods whose namespaces have the settings of a hardened host.
func TestInheritedSysctls(t *testing.T) {
	for _, settings := range []string{
		"arp_ignore=1", "arp_ignore=2", "arp_ignore=3", "arp_ignore=8",
		"arp_filter=1 arp_announce=2 rp_filter=1 drop_gratuitous_arp=1 accept_redirects=0 ignore_routes_with_linkdown=1",
	} {
		t.Run(settings, func(t *testing.T) {
			r := newRig(t)
			r.start()
			ns := sandbox.Pod(t)
			for s := range strings.FieldsSeq(settings) {
				sandbox.In(t, ns, "sysctl", "-qw", "net.ipv4.conf.all."+s, "net.ipv4.conf.default."+s)
			}
			l, first, second := r.list("1.1.0", ""), runtime("c1", ns), runtime("c1", ns)
			second.IfName = "net1"
			r.add(l, first)
			r.add(l, second)
			sandbox.Run(t, "ping", "-c1", "-W60", "10.9.0.1")
			sandbox.Run(t, "ping", "-c1", "-W60", "10.9.0.2")
			r.del(l, second)
			r.del(l, first)
		})
	}
}

func TestPodForwarding(t *testing.T) {
	const allow, forbid = `,"container_settings":{"allow_ip_forwarding":true}`, `,"container_settings":{"allow_ip_forwarding":false}`
	for name, tt := range map[string]struct {
		flag            bool
		keys            []string // extra configuration keys, for each interface
		inherited, want string
	}{
		"default":                    {false, []string{""}, "1", "0"},
		"key":                        {false, []string{allow}, "0", "1"},
		"flag":                       {true, []string{""}, "0", "1"},
		"the key overrides the flag": {true, []string{forbid}, "1", "0"},
		"a second interface":         {false, []string{allow, ""}, "0", "1"},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			r.config.AllowIPForwarding = tt.flag
			r.start()
			ns := sandbox.Pod(t)
			sandbox.In(t, ns, "sysctl", "-qw", "net.ipv4.ip_forward="+tt.inherited, "net.ipv6.conf.all.forwarding="+tt.inherited)
			for i, keys := range tt.keys {
				l, rt := r.list("1.1.0", keys), runtime("c1", ns)
				rt.IfName = []string{"eth0", "net1"}[i]
				r.add(l, rt)
				defer r.del(l, rt)
			}
			got := sandbox.In(t, ns, "sysctl", "-n", "net.ipv4.ip_forward", "net.ipv4.conf.eth0.forwarding", "net.ipv6.conf.all.forwarding")
			if got != strings.Repeat(tt.want+"\n", 3) {
				t.Errorf("forwarding is %q, want %s", got, tt.want)
			}
			sandbox.Run(t, "ping", "-c1", "-W60", "fd00:9::1")
		})
	}
}

// TestCalicoKeys uses the plugin's section of Calico's calico.yaml, with num_queues added.
func TestCalicoKeys(t *testing.T) {
	r := newRig(t)
	s := r.start()
	ns := sandbox.Pod(t)
	l, rt := r.list("1.0.0", `,"log_level":"info","datastore_type":"kubernetes","nodename":"n1","mtu":0,"num_queues":3,"ipam":{"type":"calico-ipam"},`+
		`"policy":{"type":"k8s"},"feature_control":{"floating_ips":true},"include_default_routes":false`), runtime("c1", ns)
	r.add(l, rt)
	if out := sandbox.In(t, ns, "ip", "-d", "link", "show", "eth0") + sandbox.Run(t, "ip", "-d", "link", "show", hostNameOf(rt)); strings.Count(out, "numtxqueues 3 numrxqueues 3") != 2 {
		t.Errorf("want 3 queues on both ends:\n%s", out)
	}
	got := strings.Join(s.Faults().Messages(), "\n")
	for key, want := range map[string]bool{
		"log_level": true, "datastore_type": true, "nodename": true, "policy": true, "feature_control.floating_ips": true,
		"mtu": false, "num_queues": false, "ipam.type": false, "socket": false, "include_default_routes": false,
	} {
		if strings.Contains(got, `"`+key+`"`) != want {
			t.Errorf("%s reported: want %t: %s", key, want, got)
		}
	}
	r.del(l, rt)
	l = r.list("1.0.0", "")
	r.add(l, rt)
	if w := s.Faults().Messages(); len(w) > 0 {
		t.Errorf("after the keys were removed: %q", w)
	}
	r.del(l, rt)
}

// TestGatewayARP checks that the host answers ARP for the gateway. It flushes the pod's static neighbour entry, which
// a VM-based sandbox does not have either.
func TestGatewayARP(t *testing.T) {
	for _, route := range []string{"", "unreachable default", "blackhole 169.254.0.0/16"} {
		t.Run("host route "+route, func(t *testing.T) {
			if route != "" {
				sandbox.Run(t, "sh", "-c", "ip route add "+route)
				defer sandbox.Run(t, "sh", "-c", "ip route del "+route)
			}
			r := newRig(t)
			s := r.start()
			ns := sandbox.Pod(t)
			l, rt := r.list("1.1.0", ""), runtime("c1", ns)
			r.add(l, rt)
			sandbox.In(t, ns, "ip", "neighbour", "flush", "dev", "eth0", "nud", "all")
			sandbox.In(t, ns, "ping", "-c1", "-W60", sandbox.HostIPv4)
			sandbox.In(t, ns, "ping", "-c1", "-W60", sandbox.HostIPv6)
			r.del(l, rt)
			r.stop() // a running server restores the route
			if removed, err := s.wirer.UnrouteGateway(); !removed || err != nil {
				t.Errorf("UnrouteGateway: %t, %v", removed, err)
			}
			if out := sandbox.Run(t, "ip", "route", "show", "table", "all"); strings.Contains(out, "169.254.1.1") {
				t.Errorf("routes are left:\n%s", out)
			}
		})
	}
}

// TestTwoInterfaces attaches and detaches a second interface twice, as Multus does.
func TestTwoInterfaces(t *testing.T) {
	for name, chain := range map[string][]string{"alone": nil, "with sbr": {`{"type":"sbr"}`}} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			r.start()
			ns := sandbox.Pod(t)
			plain, chained, first, second := r.list("1.1.0", ""), r.list("1.1.0", "", chain...), runtime("c1", ns), runtime("c1", ns)
			second.IfName = "net1"
			ips := r.add(plain, first).IPs
			for range 2 {
				added := r.add(chained, second).IPs
				for _, ip := range append(ips, added...) {
					sandbox.Run(t, "ping", "-c1", "-W60", ip.Address.IP.String())
				}
				for _, ip := range added {
					host := map[bool]string{true: sandbox.HostIPv4, false: sandbox.HostIPv6}[ip.Address.IP.To4() != nil]
					if out := sandbox.In(t, ns, "ip", "route", "get", host, "from", ip.Address.IP.String()); !strings.Contains(out, "dev net1") {
						t.Errorf("from the second address: %s", out)
					}
					if out := sandbox.In(t, ns, "ip", "route", "get", host); !strings.Contains(out, "dev eth0") {
						t.Errorf("default route: %s", out)
					}
					sandbox.In(t, ns, "ping", "-c1", "-W60", "-I", "net1", host)
				}
				if err := r.check(chained, second); err != nil {
					t.Errorf("CHECK: %v", err)
				}
				if out := sandbox.In(t, ns, "ip", "rule"); strings.Count(out, "32000:") != 2 {
					t.Errorf("want two rules:\n%s", out)
				}
				r.del(chained, second)
			}
			if err := r.check(plain, first); err != nil {
				t.Errorf("CHECK of the first interface: %v", err)
			}
			r.del(plain, first)
		})
	}
}

// TestLostRecord covers an endpoint that was restored from its link, and an ADD that is repeated
// after its record was lost.
func TestLostRecord(t *testing.T) {
	r := newRig(t)
	r.start()
	ns := sandbox.Pod(t)
	l, rt := r.list("1.1.0", ""), runtime("c1", ns)
	r.add(l, rt)
	r.ipam.mu.Lock()
	for key, ep := range r.ipam.eps {
		ep.NetNSInode, ep.SettingsDigest, ep.ContainerMAC = 0, "", ""
		r.ipam.eps[key] = ep
	}
	r.ipam.mu.Unlock()
	if err := r.check(l, rt); err != nil {
		t.Errorf("CHECK of a restored endpoint: %v", err)
	}
	r.ipam.mu.Lock()
	clear(r.ipam.eps)
	r.ipam.mu.Unlock()
	r.add(l, rt)
	if out := sandbox.In(t, ns, "ip", "-o", "address", "show", "dev", "eth0", "scope", "global"); strings.Count(out, "\n") != 2 || !strings.Contains(out, "10.9.0.2/32") {
		t.Errorf("want only the new addresses:\n%s", out)
	}
	if err := r.check(l, rt); err != nil {
		t.Errorf("CHECK after the second ADD: %v", err)
	}
	r.del(l, rt)
}
