package kerneltest

import (
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/test/sandbox"
)

// ipvs checks policy behind kube-proxy's IPVS mode. A backend must start in that mode if the Lab HasIPVSLink.
func ipvs(t *testing.T, n *Node, start Start) {
	t.Run("Ingress", func(t *testing.T) { ipvsIngress(t, NewNode(t), start) })
	s := newIPVSNode(n, start)
	s.egress()
	s.grants()
	s.hostEndpoints()
	s.restartAndSwitch()
}

func kernelHasIPVS() bool {
	return exec.Command("modprobe", "ip_vs_rr").Run() == nil || os.Getenv("CAUSEWAY_TEST_VM") != ""
}

// HasIPVSLink reports whether the host has the link of kube-proxy's IPVS mode.
func (l *Lab) HasIPVSLink() bool {
	return l.Within(func() error {
		_, err := net.InterfaceByName("kube-ipvs0")
		return err
	}) == nil
}

// ipvsService is a virtual service of both families, for TCP and UDP. An empty backend means that IPVS has no such service.
type ipvsService struct {
	address, backend  string // as for Node.Packet, or "service"
	port, backendPort int
}

var ipvsServices = []ipvsService{
	{"service", "pod0", 1, 80}, {"service", "pod0", 2, 81}, {"service", "pod1", 3, 80}, {"service", "other", 4, 80},
	{"service", "other", 5, 81}, {"service", "host", 6, 80}, {"service", "host", 7, 81}, {"service", "outside", 8, 80},
	{"host", "pod0", 30080, 80}, {"host", "other", 30081, 81}, {"host", "host", 30082, 80},
	{address: "service", port: 80}, {address: "service", port: 81}, {address: "host", port: 22}, {address: "host", port: 80}, {address: "host", port: 81},
}

// ipvsNode is a Node with ipvsServices.
type ipvsNode struct {
	*Node
	begin Start
}

var serviceAddresses = map[bool]string{false: "10.96.0.1", true: "fd96::1"}

func newIPVSNode(n *Node, start Start) *ipvsNode {
	s := &ipvsNode{n, start}
	n.Lab.Run(n.T, "ip", "link", "add", "kube-ipvs0", "type", "bridge") // the kernel may lack dummy links
	n.Lab.Run(n.T, "ip", "address", "add", serviceAddresses[false], "dev", "kube-ipvs0")
	n.Lab.Run(n.T, "ip", "address", "add", serviceAddresses[true], "dev", "kube-ipvs0", "nodad")
	Must(n, n.Lab.usable(netip.MustParseAddr(serviceAddresses[true])))
	if kernelHasIPVS() {
		s.addVirtualServices()
	} else {
		sandbox.SkipFeature(n.T, "IPVS")
		s.imitateIPVS()
	}
	// A tunnel's outer or inner packet would inherit these bits. The input hook keeps the bit of a preDNAT policy for IPVS.
	m, err := policy.NewMarks(policy.DefaultMarkMask)
	Must(n, err)
	n.Lab.Run(n.T, "nft", fmt.Sprintf(`table inet leaks {
		chain input { type filter hook input priority 200; meta mark and %#x != 0 drop; }
		chain postrouting { type filter hook postrouting priority 200; meta mark and %#x != 0 drop; }
	}`, m.Translated|m.Untracked, m.Translated|m.Untracked|m.Forbidden))
	return s
}

// packets returns a sender's packet to a service, and the same packet after the translation. Both have the final interface.
func (s *ipvsNode) packets(v6 bool, protocol uint8, from string, to ipvsService) (sent, final trace.Packet) {
	address := strings.Replace(to.address, "service", serviceAddresses[v6], 1)
	sent = s.Packet(v6, protocol, from, address, to.port)
	sent.Out = ""
	if to.backend == "" {
		return sent, sent
	}
	final = s.Packet(v6, protocol, from, to.backend, to.backendPort)
	final.FirstDst, final.FirstDstPort = sent.Dst, sent.DstPort
	sent.Out = final.Out
	return sent, final
}

// eachTranslation calls f for each family and protocol of each virtual service.
func (s *ipvsNode) eachTranslation(f func(protocol string, service, backend netip.AddrPort, local bool)) {
	for _, to := range ipvsServices {
		for _, v6 := range []bool{false, true} {
			_, p := s.packets(v6, model.ProtocolTCP, "outside", to)
			for _, protocol := range []string{"tcp", "udp"} {
				if to.backend != "" {
					f(protocol, netip.AddrPortFrom(p.FirstDst, p.FirstDstPort), netip.AddrPortFrom(p.Dst, p.DstPort), p.Out == "")
				}
			}
		}
	}
}

func (s *ipvsNode) addVirtualServices() {
	script := "sysctl -w net.ipv4.vs.conntrack=1; ipvsadm -R <<EOF\n"
	s.eachTranslation(func(protocol string, service, backend netip.AddrPort, _ bool) {
		script += fmt.Sprintf("-A --%s-service %s -s rr\n-a --%[1]s-service %[2]s -r %s -m\n", protocol, service, backend)
	})
	s.Lab.Run(s.T, "sh", "-ec", script+"EOF")
}

// imitateIPVS translates at the priority of IPVS. Like IPVS, dup passes the output hook and keeps the mark. Unlike IPVS, it
// makes the packet untracked.
func (s *ipvsNode) imitateIPVS() {
	var script string
	s.eachTranslation(func(protocol string, service, backend netip.AddrPort, local bool) {
		family, verdict := "ip", "accept"
		if service.Addr().Is6() {
			family = "ip6"
		}
		if !local {
			verdict = fmt.Sprintf("dup to %s drop", backend.Addr())
		}
		script += fmt.Sprintf("table %s ipvs { chain input { type filter hook input priority 99; %[1]s daddr %s %s dport %d "+
			"%[1]s daddr set %[5]s %[3]s dport set %[6]d %[7]s; }; }\n", family, service.Addr(), protocol, service.Port(), backend.Addr(), backend.Port(), verdict)
	})
	s.Lab.Run(s.T, "nft", script)
}

// check sends a packet from each sender to each service, and compares its fate with the trace of the translated packet. A
// sender is a name for Node.Packet, or "INTERFACE=IPv4,IPv6".
func (s *ipvsNode) check(what string, senders ...string) {
	s.Helper()
	prog := policy.NewProgram()
	Must(s, prog.Apply(s.Engine.Whole()))
	var shots, finals []trace.Packet
	var want []bool
	for number, sender := range senders {
		for i, to := range slices.Concat(ipvsServices, ipvsServices) {
			v6, protocol := i >= len(ipvsServices), []uint8{model.ProtocolTCP, model.ProtocolUDP}[(i+number)%2]
			link, addresses, explicit := strings.Cut(sender, "=")
			from := sender
			if explicit {
				from = strings.Split(addresses, ",")[i/len(ipvsServices)]
			}
			sent, final := s.packets(v6, protocol, from, to)
			if explicit {
				sent.In, final.In = link, link
			}
			if sent.Src == final.Dst && !strings.HasPrefix(sent.In, trace.WorkloadPrefix) {
				continue
			}
			sent.SrcPort += uint16(len(shots)) // two Services of one backend would have the same reply tuple
			shots, finals, want = append(shots, sent), append(finals, final), append(want, trace.Allowed(prog, final))
		}
	}
	if !slices.Contains(want, true) || !slices.Contains(want, false) {
		s.Fatalf("%s: all packets have the same verdict", what)
	}
	wrong, err := s.Lab.Check(shots, want)
	Must(s, err)
	for _, i := range wrong {
		s.Errorf("%s: %s: arrived %v", what, finals[i], !want[i])
	}
	if s.Failed() {
		s.FailNow()
	}
}

func (s *ipvsNode) setEndpointToHost(action model.EndpointToHostAction) {
	s.Engine.SetHost(model.HostPolicy{FailsafeIn: []model.FailsafePort{{Protocol: model.ProtocolTCP, Port: 22}}, EndpointToHost: action})
	s.Flush()
}

func allowTCPAndUDP(ports ...int) []model.Rule {
	return []model.Rule{Port(model.RuleAllow, model.ProtocolTCP, ports...), Port(model.RuleAllow, model.ProtocolUDP, ports...)}
}

// egress checks the policies of pods. pod0 may reach port 80, pod1 all but the pods, and pod2 everything. pod3 is unknown.
func (s *ipvsNode) egress() {
	except := model.Rule{Action: model.RuleAllow}
	except.Destination.NotNets = []netip.Prefix{netip.MustParsePrefix("10.0.0.0/24")}
	except6 := model.Rule{Action: model.RuleAllow}
	except6.Destination.NotNets = []netip.Prefix{netip.MustParsePrefix("fd00::/64")}
	except.Destination.Nets, except6.Destination.Nets = []netip.Prefix{netip.MustParsePrefix("0.0.0.0/0")}, []netip.Prefix{netip.MustParsePrefix("::/0")}
	Must(s, s.Engine.SetEndpoint(Pod(0, "app=a")), s.Engine.SetEndpoint(Pod(1, "app=b")), s.Engine.SetEndpoint(Pod(2, "app=c")),
		s.Engine.SetPolicy(Global("web", "app == 'a'", policy.Egress, allowTCPAndUDP(80)...)),
		s.Engine.SetPolicy(Global("in", "app == 'a'", policy.Ingress, allowTCPAndUDP(80)...)),
		s.Engine.SetPolicy(Global("except", "app == 'b'", policy.Egress, except, except6)))
	s.start(s.begin)
	s.Backend.InSync()
	pods := []string{"pod0", "pod1", "pod2", "pod3"}
	for _, action := range []model.EndpointToHostAction{model.EndpointToHostDrop, model.EndpointToHostAccept, model.EndpointToHostReturn} {
		s.setEndpointToHost(action)
		s.check(fmt.Sprint("defaultEndpointToHostAction ", action), pods...)
	}
	// The kernel clears the mark between namespaces. This shows that no verdict depends on it.
	s.Lab.Run(s.T, "nft", "table inet marks { chain prerouting { type filter hook prerouting priority 0; meta mark set 0xb0000; }; }")
	s.check("marked packets", pods...)
	s.Lab.Run(s.T, "nft", "delete table inet marks")

	s.Engine.SetHost(model.HostPolicy{EndpointToHost: model.EndpointToHostAccept, PodTunnels: model.PodTunnels{VXLANPort: 81}})
	s.Flush()
	s.check("VXLAN to a backend", "pod1", "pod2")
	s.setEndpointToHost(model.EndpointToHostReturn)

	// The address of pod0 moves to a pod with other policies.
	moved := Pod(1, "app=b")
	moved.Addresses = podAddrs(0)
	s.Engine.RemoveEndpoint(Pod(0, "app=a").ID)
	Must(s, s.Engine.SetEndpoint(moved))
	routes := RandomConfig().Routes
	s.routeTo(routes, "cali1", podAddrs(0)...)
	s.Flush()
	s.check("a moved address", "pod0")
	Must(s, s.Engine.SetEndpoint(Pod(1, "app=b")), s.Engine.SetEndpoint(Pod(0, "app=a")))
	s.routeTo(routes, "cali0", podAddrs(0)...)
	s.Flush()
}

// routeTo sets the routes of all pods, and then routes the addresses to a link.
func (s *ipvsNode) routeTo(routes map[netip.Prefix]string, link string, addresses ...netip.Addr) {
	for i := range NodePods {
		for _, a := range podAddrs(i) {
			routes[netip.PrefixFrom(a, a.BitLen())] = fmt.Sprintf("cali%d", i)
		}
	}
	for _, a := range addresses {
		routes[netip.PrefixFrom(a, a.BitLen())] = link
	}
	Must(s, s.Lab.SetRoutes(routes))
}

// grants checks that a pod's own policies apply to all its sources, also if another pod has the same ones.
func (s *ipvsNode) grants() {
	for i, label := range []string{"app=a", "app=b"} {
		pod := Pod(i, label)
		pod.AllowedSources = []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8"), netip.MustParsePrefix("fd00::/48")}
		Must(s, s.Engine.SetEndpoint(pod))
	}
	s.Flush()
	s.check("granted sources", "pod0", "pod1", "pod2", "cali0=10.7.0.1,fd00:0:0:7::1", "cali1=10.7.0.1,fd00:0:0:7::1", "cali0=10.0.0.3,fd00::3", "cali2=10.7.0.1,fd00:0:0:7::1")
}

// hostEndpoints checks that forward policies apply to Services, and the host's own policies to its listeners.
func (s *ipvsNode) hostEndpoints() {
	senders := []string{"pod0", "pod2", "eth0=100.64.0.1,2001:db8:7::1", "eth1=100.64.0.1,2001:db8:7::1", "eth2=100.64.0.1,2001:db8:7::1"}
	for _, name := range []string{"eth0", "eth1", "*"} {
		ep := HostEndpoint(name)
		ep.Labels["link"] = strings.Replace(name, "*", "any", 1)
		Must(s, s.Engine.SetEndpoint(ep))
	}
	Must(s, s.Engine.SetPolicy(Global("local", "has(host)", policy.Ingress, allowTCPAndUDP(81, 30082)...)))
	s.Flush()
	s.check("host endpoints", senders...)
	forward := func(name, selector string, d policy.Direction, port int) {
		p := Global(name, selector, d, allowTCPAndUDP(port)...)
		p.ApplyOnForward = true
		Must(s, s.Engine.SetPolicy(p))
	}
	forward("first", "link == 'eth0'", policy.Ingress, 80)
	forward("any", "link == 'any'", policy.Ingress, 81)
	s.Flush()
	s.check("forward ingress", senders...)
	forward("second", "link == 'eth1'", policy.Ingress, 81)
	forward("out", "link == 'eth1'", policy.Egress, 81)
	s.Flush()
	s.check("forward egress", senders...)
	forward("to-pods", "link == 'any'", policy.Egress, 80)
	s.Flush()
	s.check("forward egress of all interfaces", senders...)

	pre := Global("pre", "has(host)", policy.Ingress, allowTCPAndUDP(1, 2, 4, 5, 6, 80, 30080)...)
	pre.PreDNAT, pre.ApplyOnForward = true, true
	Must(s, s.Engine.SetPolicy(pre))
	s.Flush()
	s.check("preDNAT", senders...)
	s.Engine.RemovePolicy(pre.ID)
	s.Engine.RemovePolicy(model.PolicyID{Kind: model.PolicyGlobal, Name: "to-pods"})
	s.Flush()
}

// restartAndSwitch checks that the verdicts stay while a backend starts, and that it follows a change of the mode.
func (s *ipvsNode) restartAndSwitch() {
	senders := []string{"pod0", "pod1", "pod2", "eth0=100.64.0.1,2001:db8:7::1"}
	s.Backend.Stop()
	s.start(s.begin, "cali0", "cali1", "cali2")
	s.Settle()
	s.check("started again", senders...)
	s.Backend.Apply(s.Engine.Whole())
	s.Settle()
	s.check("before InSync", senders...)
	s.Backend.InSync()
	backend, ok := s.Backend.(interface{ SetIPVS(bool) })
	if !ok {
		s.Fatalf("%T has no SetIPVS", s.Backend)
	}
	backend.SetIPVS(false)
	s.Settle()
	Eventually(s, func() string {
		rules := s.Lab.Run(s.T, "sh", "-c", "nft list table inet causeway; iptables-nft-save; iptables-legacy-save; true")
		if strings.Contains(rules, "ipvs-") {
			return "chains for IPVS remain:\n" + rules
		}
		return ""
	})
	backend.SetIPVS(true)
	s.Settle()
	s.check("IPVS mode again", senders...)
}

// ipvsIngress checks that the policies of a backend pod apply to traffic through IPVS. It sets up Services like kube-proxy in
// IPVS mode: the addresses are local on a dummy interface, and net.ipv4.vs.conntrack is enabled.
func ipvsIngress(t *testing.T, n *Node, start Start) {
	if !kernelHasIPVS() {
		t.Skip("this kernel has no IPVS; run make test-vm")
	}
	n.Lab.Run(t, "sysctl", "-w", "net.ipv4.vs.conntrack=1")
	for _, service := range [][2]string{{"10.96.0.1:80", "10.0.0.1:81"}, {"10.96.0.1:443", "10.0.0.1:82"}, {"192.168.0.1:30080", "10.0.0.1:82"}, {"[fd96::1]:80", "[fd00::1]:81"}, {"[fd96::1]:443", "[fd00::1]:82"}} {
		n.Lab.Run(t, "ipvsadm", "-A", "-t", service[0], "-s", "rr")
		n.Lab.Run(t, "ipvsadm", "-a", "-t", service[0], "-r", service[1], "-m")
	}
	for _, service := range [][2]string{{"10.96.0.1:53", "10.0.0.1:81"}, {"10.96.0.1:54", "10.0.0.2:81"}} {
		n.Lab.Run(t, "ipvsadm", "-A", "-u", service[0], "-s", "rr")
		n.Lab.Run(t, "ipvsadm", "-a", "-u", service[0], "-r", service[1], "-m")
	}
	n.Lab.Run(t, "ip", "link", "add", "kube-ipvs0", "type", "dummy")
	n.Lab.Run(t, "ip", "address", "add", "10.96.0.1/32", "dev", "kube-ipvs0")
	n.Lab.Run(t, "ip", "address", "add", "fd96::1/128", "dev", "kube-ipvs0", "nodad")
	Must(t, n.Lab.usable(netip.MustParseAddr("fd96::1")))
	Must(t, n.Engine.SetEndpoint(Pod(0, "app=a")), n.Engine.SetEndpoint(Pod(1, "app=b")))
	Must(t, n.Engine.SetPolicy(Global("web", "app == 'a'", policy.Ingress, Port(model.RuleAllow, 6, 81))))
	n.start(start)
	n.Backend.InSync()
	n.Flush()
	for _, c := range []struct {
		v6       bool
		protocol uint8
		from, to string
		port     int
		want     bool
	}{
		{false, 6, "outside", "10.96.0.1", 80, true}, {false, 6, "outside", "10.96.0.1", 443, false}, {false, 6, "outside", "192.168.0.1", 30080, false},
		{false, 6, "pod1", "10.96.0.1", 80, true}, {false, 6, "pod1", "10.96.0.1", 443, false}, {false, 6, "host", "10.96.0.1", 443, true},
		{true, 6, "outside", "fd96::1", 80, true}, {true, 6, "outside", "fd96::1", 443, false}, {true, 6, "pod1", "fd96::1", 443, false},
		{false, 17, "outside", "10.96.0.1", 53, false}, {false, 17, "outside", "10.96.0.1", 54, true}, {false, 17, "pod0", "10.96.0.1", 54, true},
	} {
		p := n.Packet(c.v6, c.protocol, c.from, c.to, c.port)
		p.Out = "cali0"
		if c.port == 54 {
			p.Out = "cali1"
		}
		if wrong, err := n.Lab.Check([]trace.Packet{p}, []bool{c.want}); err != nil || len(wrong) > 0 {
			t.Errorf("%s: arrived %v (%v)", p, !c.want, err)
		}
	}
}
