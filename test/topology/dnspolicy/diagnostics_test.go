package dnspolicy

import (
	"fmt"
	"net/netip"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/status"
)

// prints waits until the output of causewayctl, which may fail, matches all regular expressions.
func (b *bed) prints(t *testing.T, command string, patterns ...string) (out string) {
	t.Helper()
	wait.Eventually(t, func() string {
		out = sh(t, b.node, "causewayctl %s 2>&1 || true", command)
		for _, p := range patterns {
			if !regexp.MustCompile(p).MatchString(out) {
				return fmt.Sprintf("causewayctl %s: no %q in:\n%s", command, p, out)
			}
		}
		return ""
	})
	t.Logf("$ causewayctl %s\n%s", command, out)
	return out
}

// deniedBecause sends a SYN that policy must deny, and checks that explain and denied report the same cause.
func (c client) deniedBecause(t *testing.T, to netip.Addr, cause, text string) {
	t.Helper()
	pod := c.pod.Namespace + "/" + c.pod.Name
	c.denied(t, to)
	c.bed.prints(t, fmt.Sprintf("explain %s '%s'", pod, netip.AddrPortFrom(to, https)), "does not arrive", text+".*Remedy: ")
	c.bed.prints(t, "denied "+pod, "DNS at that time: "+text, `Remedy \(`+cause)
}

// shop starts a node with the pod shop/web, which may reach api.example.org. That name is a CNAME of the addresses.
func (b *bed) shop(t *testing.T, ttl uint32) (client, pair) {
	b.write(t, "shop", egressPolicy("shop", allow("api.example.org", "*.example.com")))
	b.start(t, 1)
	b.mock.Alias("api.example.org", ttl, "edge.cdn.test")
	return b.clientIn(addPod(t, b.node, "shop", "web")), b.publish("edge.cdn.test", ttl)
}

const apiChain = `api.example.org \(CNAME edge.cdn.test\)`

// TestLongCommands compares the outputs of causewayctl with the fate of real packets.
func TestLongCommands(t *testing.T) {
	t.Parallel()
	b := oneSubnet(t, nftables)
	c, api := b.shop(t, 3600)
	b.prints(t, "dns shop/web", "No recent answer") // an empty list has its reason (cilium#29212)
	b.prints(t, "dns plain/plain", "not read")
	b.prints(t, "explain shop/web api.example.org:443", "no recent answer", "The name is in NetworkPolicy shop/out")
	b.prints(t, "explain plain/plain api.example.org:443", "none of its policies has DNS names")

	c.visits(t, "api.example.org")
	b.prints(t, "dns", `shop/web +`+api[0].String()+` +in \d+ min +yes +`+apiChain, api[1].String())
	b.prints(t, "dns --name '*.cdn.test' -o json", `"chain": "api.example.org edge.cdn.test"`)
	b.prints(t, "explain shop/web api.example.org:443", `\d:443 \(api.example.org\): passes all`, `\]:443 \(api.example.org\): passes all`, apiChain+` is \S+ for another \d+ min`)
	b.prints(t, "explain shop/web api.example.org:444", "does not arrive", "allows it at port 443")
	b.prints(t, "trace --from shop/web --port 443 --to "+api[0].String(), ": allowed", "DNS: "+apiChain)
	b.prints(t, "policy shop/out", `egress +2 +allow +[1-9]\d* +\d+ +to \*.example.com, api.example.org`)
	if out := b.prints(t, "status", "DNS policy +learning for 1 client", "2 addresses allowed"); strings.Contains(out, table) {
		t.Errorf("the status warns of the table %s", table)
	}

	together(t, map[string]func(*testing.T){
		"resolved by another pod": func(t *testing.T) {
			c := c.sibling(t)
			c.deniedBecause(t, api[1], "unresolved", "the client has not recently resolved")
			c.visits(t, "api.example.org")
			b.prints(t, "denied --json "+c.pod.Name, `"cause": "unresolved"`)
		},
		"search domain": func(t *testing.T) { // cilium#48448
			const name = "www.example.com.private.test"
			b.publish(name, 3600)
			c.deniedBecause(t, c.resolve(t, name)[0], "otherName", name+` is .* have only \*.example.com, api.example.org`)
			b.prints(t, "explain shop/web www.example.com:443", "has resolved "+name)
		},
		"untrusted server": func(t *testing.T) {
			c := c.sibling(t).using(untrustedIP)
			serve(t, b.outside, untrustedIP.at(53)).Set("api.example.org", 3600, api[:]...)
			c.resolve(t, "api.example.org")
			b.prints(t, "dns shop/"+c.pod.Name, "not in dnsTrustedServers")
			c.deniedBecause(t, api[0], "untrusted", `the client uses the DNS server \S+30,`)
		},
		"Service": func(t *testing.T) { // antrea#2667
			c, service := c.sibling(t), pairOf("10.96.0.7", "fd00:96::7")
			sh(t, b.node, "iptables-nft -t nat -A PREROUTING -d %s -p tcp --dport %d -j DNAT --to-destination %s:%d", service[0], https, b.fresh()[0], otherPort)
			b.mock.Set("db.example.com", 3600, service[:]...)
			c.denied(t, c.resolve(t, "db.example.com")[0])
			const text = "db.example.com resolves to the Service address 10.96.0.7"
			b.prints(t, "explain shop/"+c.pod.Name+" db.example.com:443", text)
			if os.Getenv("CAUSEWAY_TEST_VM") == "" {
				t.Skip("the check of denied needs CONFIG_NETFILTER_NETLINK_GLUE_CT; run make test-vm")
			}
			b.prints(t, "denied shop/"+c.pod.Name, text)
		},
		"DNS is not allowed": func(t *testing.T) {
			b.apply(t, "mute", object("NetworkSet", "api, namespace: mute", "allowedEgressDomains: [api.example.org]")+
				object("NetworkPolicy", "out, namespace: mute", "types: [Egress], egress: [{action: Allow, destination: {selector: all()}}]"))
			if reaches(t, addPod(t, b.node, "mute", "mute"), mockIP.at(53)[0], silence) {
				t.Error("the pod reaches its DNS server")
			}
			b.prints(t, "denied mute/mute", "do not allow the DNS queries")
			b.prints(t, "explain mute/mute "+api[0].String(), "egress rule 0, allows it to api.example.org")
		},
		"staged": func(t *testing.T) {
			b.apply(t, "trial", strings.Replace(egressPolicy("trial", allow("api.example.org")), "NetworkPolicy", "StagedNetworkPolicy", 1))
			c := b.clientIn(addPod(t, b.node, "trial", "trial"))
			b.publish("private.test", 3600)
			c.visits(t, "api.example.org")
			c.visits(t, "private.test")
			if out := b.prints(t, "denied trial/trial", "would be denied.*private.test is"); strings.Contains(out, "cdn.test") {
				t.Error("a connection that the staged rule allows is listed")
			}
		},
	})

	bundle := sh(t, b.node, "causewayctl bundle -o - | tar -xzO")
	for text, want := range map[string]bool{"causeway_dns_learning 1": true, `"cause":"otherName"`: true, "private.test": false, "cdn.test": false} {
		if strings.Contains(bundle, text) != want {
			t.Errorf("%q is in the support bundle: %t", text, !want)
		}
	}

	b.trusted = nil
	b.configure(t, "dnsTrustedServers: ['k8s-service:missing']")
	b.prints(t, "status", "DNS policy +not learning")
	c.deniedBecause(t, b.fresh()[0], "notLearning", "the node is not learning")
}

// TestLongDiagnostics has the causes that need a lifetime or a limit to be exceeded, and the host as a client.
func TestLongDiagnostics(t *testing.T) {
	t.Parallel()
	b := oneSubnet(t, iptables)
	c, api := b.shop(t, 0)
	began := time.Now()
	c.visits(t, "api.example.org")

	const bucket = "bucket.example.com" // cilium#20650
	rotating, first := c.sibling(t), b.publish(bucket, 3600)
	for range 22 {
		rotating.resolve(t, bucket)
		b.mock.Set(bucket, 3600, b.many(500)...)
	}
	// An earlier probe could be connected during the sweep, which would then keep its address.
	b.await(t, "addresses are evicted", func(st status.Status) bool { return st.DNSPolicy.Evicted > 0 })
	rotating.awaitDenied(t, first[0])
	rotating.deniedBecause(t, first[0], "evicted", bucket+` was evicted \d+ s ago`)
	b.prints(t, "dns | tail -1", `and \d+ more on n1`)

	time.Sleep(time.Until(began.Add(shortest)))
	b.prints(t, "dns shop/web", api[0].String()+` +expired [2-9] s ago|expired \d\d+ s ago`)
	c.deniedBecause(t, api[0], "expired", apiChain+` expired \d+ s ago`)
	b.prints(t, "explain shop/web api.example.org:443", "dnsExtraTTL")
	// The name outlasts its TTL (hubble#1438), but is neither shown as current (cilium#48121) nor as the cause.
	if out := b.prints(t, "explain shop/web api.example.org:444", apiChain+" was "); strings.Contains(out, "expired") {
		t.Error("the expiry is reported for a port that no rule allows")
	}
	before := regexp.MustCompile(`expired \d+ s ago`).FindString(b.prints(t, "denied shop/web"))
	c.visits(t, "api.example.org")
	b.prints(t, "denied shop/web", before)

	b.apply(t, "host", hostPolicy("*", "", allow(anyHost, "api.example.org")))
	host := b.clientIn(b.node)
	host.recovers(t)
	b.prints(t, "explain n1 api.example.org:443", "no recent answer", "The name is in GlobalNetworkPolicy")
	host.visits(t, "api.example.org")
	b.prints(t, "explain n1 api.example.org:443", "passes all", "host egress")
	b.prints(t, "dns 10.10.0.11", "host .*"+apiChain)
}
