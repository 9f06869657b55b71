package ipvs_test

import (
	"encoding/json"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/test/sandbox"
)

// TestIPTablesMode is the control: kube-proxy's iptables mode must give the results that TestIPVSMode expects.
func TestIPTablesMode(t *testing.T) {
	n := startNode(newBed(t), "iptables")
	n.checkPolicies("Disabled")
	n.switchToNFTables()
	n.checkPolicies("Enabled")
}

// TestIPVSMode starts kube-proxy after the agent, and checks both backends. It then changes kube-proxy's mode.
func TestIPVSMode(t *testing.T) {
	b := newBed(t)
	if os.Getenv(kubeconfigVar) == "" {
		b.runInMachine()
		return
	}
	n := startNode(b, "ipvs")
	n.checkPolicies("Disabled")
	n.checkUnusedPorts()
	n.checkSourceRanges()

	n.switchToNFTables()
	n.awaitRuleset("the guard of iptables is removed", "causeway-ipvs", false)
	n.checkPolicies("Enabled")
	n.checkUnusedPorts()
	n.checkServiceRule()

	n.setEgress(toPods)
	n.restartProxy("iptables")
	// In this mode kube-proxy leaves the link and the virtual services. A reboot would remove them.
	sandbox.In(n.T, n.ns, "sh", "-ec", "ipvsadm --clear; ip link delete kube-ipvs0")
	n.awaitRuleset("the chains for IPVS are removed", "chain ipvs-", false)
	n.expect("iptables mode", n.app, n.probes("local", "remote", "self"))
}

func startNode(b *bed, proxyMode string) *node {
	n := newNode(b)
	n.configure("Disabled", "Accept")
	n.restartAgent()
	n.populate()
	n.restartProxy(proxyMode)
	n.expect("no policy", n.app, n.probes("local", "local-admin", "remote", "self", "host", "host-admin", "outside"))
	if proxyMode == "ipvs" {
		n.awaitRuleset("the agent has followed kube-proxy", "cali-ipvs-defer", true)
	}
	return n
}

// switchToNFTables restarts the agent after it has seen the setting. A slow start uses the saved snapshot.
func (n *node) switchToNFTables() {
	n.configure("Enabled", "Accept")
	wait.Until(n.T, "the agent has seen the setting", func() bool { return strings.Contains(n.ctl("status"), "nftablesMode changed") })
	n.restartAgent()
	n.awaitRuleset("the agent uses nftables", "chain workload-egress", true)
	n.awaitRuleset("the policy in iptables is removed", "cali-wl-egress", false)
}

func (n *node) awaitRuleset(what, text string, present bool) {
	n.Helper()
	wait.Until(n.T, what, func() bool {
		return strings.Contains(sandbox.In(n.T, n.ns, "nft", "-t", "list", "ruleset"), text) == present
	})
}

// Egress rules of a NetworkPolicy.
const (
	port8080   = "ports: [{port: 8080, protocol: TCP}, {port: 8080, protocol: UDP}]"
	toPods     = "{to: [{namespaceSelector: {}}], " + port8080 + "}"
	toNode     = `{to: [{ipBlock: {cidr: 172.16.1.2/32}}, {ipBlock: {cidr: "fd00:1::2/128"}}], ` + port8080 + "}"
	exceptPods = `{to: [{ipBlock: {cidr: 0.0.0.0/0, except: [10.244.0.0/16]}}, {ipBlock: {cidr: "::/0", except: ["fd44::/64"]}}]}`
	toServices = `{to: [{ipBlock: {cidr: 10.96.0.0/16}}, {ipBlock: {cidr: "fd96::/112"}}]}`
)

func (n *node) setEgress(rules ...string) {
	n.apply(`{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: out, namespace: default},
  spec: {podSelector: {matchLabels: {app: app}}, policyTypes: [Egress], egress: [%s]}}`, strings.Join(rules, ", "))
}

// checkPolicies checks the results that do not depend on kube-proxy's mode.
func (n *node) checkPolicies(nftablesMode string) {
	n.setEgress(toPods, toNode)
	reachable := []string{"local", "remote", "self", "host"}
	n.expect("selectors", n.app, n.probes(reachable...), listener(nodeAddresses, 8080, true), listener(nodeAddresses, 8081, false))
	n.checkExplain(reachable)
	n.checkFlows()
	n.checkCut()

	n.setEgress(exceptPods)
	n.expect("except", n.app, n.probes("host", "host-admin", "outside"))
	n.configure(nftablesMode, "Drop")
	n.expect("defaultEndpointToHostAction", n.app, n.probes("outside"), listener(nodeAddresses, 8080, false))
	n.configure(nftablesMode, "Accept")
	n.checkHostEndpoint()
}

// checkExplain compares causewayctl explain with the probes' results.
func (n *node) checkExplain(reachable []string) {
	for i, b := range n.backends {
		text := n.ctl("explain", "--json", "default/app", netip.AddrPortFrom(clusterIPs[i%2], uint16(firstPort+i)).String())
		want := "passes"
		switch {
		case !slices.Contains(reachable, b.name):
			want = "stops"
		case b.at.ns == n.router.ns: // no agent can inspect the router
			want = "unknown"
		}
		var got []struct{ Verdict string }
		if err := json.NewDecoder(strings.NewReader(text)).Decode(&got); err != nil || len(got) != 1 || got[0].Verdict != want {
			n.Errorf("explain to %s: want %s: %v\n%s", b.name, want, err, text)
		}
	}
}

// checkFlows checks that the flow records have the verdicts for the backends.
func (n *node) checkFlows() {
	for _, c := range []struct{ to, port, verdict string }{{"default/db", "8080", "allowed"}, {"default/db", "8081", "denied"}, {nodeAddresses[0].String(), "8081", "denied"}} {
		wait.Eventually(n.T, func() string {
			text := n.ctl("flows", "--from", "default/app", "--to", c.to, "--port", c.port, "--verdict", c.verdict, "-o", "jsonl")
			if !strings.Contains(text, `"dest_port":`+c.port) {
				return fmt.Sprintf("no flow record %v:\n%s", c, text)
			}
			return ""
		})
	}
}

// checkCut checks that a change of policy cuts the connections whose backend it forbids, and no others.
func (n *node) checkCut() {
	open := func(name string) (conns []net.Conn) {
		port := firstPort + slices.IndexFunc(n.backends, func(b backend) bool { return b.name == name })
		for _, addr := range clusterIPs {
			wait.Succeeds(n.T, func() error {
				conn, err := dial(n.app, "tcp", netip.AddrPortFrom(addr, uint16(port)))
				if err == nil {
					n.Cleanup(func() { conn.Close() })
					conns = append(conns, conn)
				}
				return err
			})
		}
		return conns
	}
	kept, cut := slices.Concat(open("local"), open("remote"), open("self")), open("host")
	n.setEgress(toPods)
	wait.Until(n.T, "the connections to the host are cut", func() bool { return !slices.ContainsFunc(cut, echoes) })
	for _, conn := range kept {
		wait.Until(n.T, "the connection to "+conn.RemoteAddr().String()+" is alive", func() bool { return echoes(conn) })
	}
}

// checkHostEndpoint checks connections from outside. Only a policy with applyOnForward applies to a pod's Service.
func (n *node) checkHostEndpoint() {
	const rule = "{apiVersion: projectcalico.org/v3, kind: GlobalNetworkPolicy, metadata: {name: %s}, spec: {selector: has(host), applyOnForward: %t, types: [Ingress]," +
		" ingress: [{action: Allow, protocol: TCP, destination: {ports: [%[3]d]}}, {action: Allow, protocol: UDP, destination: {ports: [%[3]d]}}]}}"
	fromOutside := func(reachable ...string) []probe { // the router's own addresses are backends too
		return slices.DeleteFunc(n.probes(reachable...), func(p probe) bool { return p.what == "remote" || p.what == "outside" })
	}
	n.apply("{apiVersion: projectcalico.org/v3, kind: HostEndpoint, metadata: {name: n1, labels: {host: n1}}, spec: {node: n1, interfaceName: eth0, profiles: [projectcalico-default-allow]}}")
	n.apply(rule, "in", false, 8081)
	n.expect("host endpoint", n.router, fromOutside("local", "local-admin", "self", "host-admin"), listener(nodeAddresses, 8080, false), listener(nodeAddresses, 8081, true))
	n.apply(rule, "in", true, 8080)
	n.expect("applyOnForward", n.router, fromOutside("local", "self", "host"))
}

// checkUnusedPorts checks that the host's listeners are closed at the Service's addresses.
func (n *node) checkUnusedPorts() {
	n.setEgress(toPods)
	n.expect("unused ports", n.app, listener(clusterIPs, 8080, false), listener(externalIPs, 8080, false), listener(loadBalancerIPs, 8081, false))
}

// checkSourceRanges checks that the HostEndpoint of checkHostEndpoint does not override kube-proxy's filter.
func (n *node) checkSourceRanges() {
	n.patchService(`{"spec":{"loadBalancerSourceRanges":["192.0.2.0/24","2001:db8:f::/64"]}}`)
	n.expect("loadBalancerSourceRanges", n.router, listener(loadBalancerIPs, firstPort, false), listener(externalIPs, firstPort, true))
	n.patchService(`{"spec":{"loadBalancerSourceRanges":null}}`)
}

// checkServiceRule checks that a rule for the Services' range allows nothing, and that problems names it.
func (n *node) checkServiceRule() {
	n.setEgress(toServices)
	n.expect("a rule for the Service's address", n.app, n.probes())
	wait.Eventually(n.T, func() string {
		n.expect("the same rule", n.app, listener(clusterIPs, firstPort, false)) // denied packets are sampled
		if text := n.ctl("problems"); !strings.Contains(text, "default/out, egress rule 0: it allows the Service") {
			return "problems does not name the rule:\n" + text
		}
		return ""
	})
}
