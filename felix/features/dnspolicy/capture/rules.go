// Package capture passes the DNS packets of selected clients to the agent. The kernel copies their queries by NFLOG,
// and holds the answers of trusted servers in an NFQUEUE.
//
// Queries are not queued, because two queued packets of one new connection conflict in conntrack. Both arrive on one
// socket, so a query always precedes its answer.
package capture

import (
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/causeway-net/causeway/felix/kernel/nft"
	"github.com/causeway-net/causeway/felix/kernel/owned"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/numbers"
)

// The numbers of the NFQUEUE and of the NFLOG group.
const (
	Queue    = numbers.DNSQueue
	LogGroup = numbers.DNSGroup
)

// MaxQueryRate is the number of packets per second that are copied for one client. It keeps a flood from filling the
// socket of all clients.
const MaxQueryRate = 50_000

const (
	chainQuery  = "query"
	chainAnswer = "answer"
	// setAlive has the protocols TCP and UDP while heartbeats arrive.
	setAlive = "alive"
)

// QueueStatement returns the statement that queues a packet, and passes it if no process is bound to the queue. On a
// kernel without nft_queue it is the target of iptables.
func QueueStatement() string {
	if nft.Queue.Check(nft.INet) != nil && nft.CompatQueue.Check(nft.INet) == nil {
		return fmt.Sprintf("xt target NFQUEUE num %d bypass", Queue)
	}
	return fmt.Sprintf("queue num %d bypass", Queue)
}

// Clients returns the objects of the table owned.DNS that do not depend on the servers.
//
// Queries are copied before DNAT, and answers are queued after its reversal and after policy. Both therefore have the
// server address that the client uses.
func Clients(pods []string, host bool, queue string) []owned.Object {
	out := []owned.Object{
		owned.Set("pods", "ifname"), owned.RecentSet(setAlive, "inet_proto"),
		owned.RecentSet("queries-ip", "ipv4_addr"), owned.RecentSet("queries-ip6", "ipv6_addr"),
		owned.RecentSet("untrusted-ip", "ipv4_addr"), owned.RecentSet("untrusted-ip6", "ipv6_addr"),
		owned.Chain("heartbeat", "filter hook output priority -450", fmt.Sprintf(
			"ip daddr %s th dport %d update @%s { meta l4proto timeout %s } drop",
			heartbeatTarget.Addr(), heartbeatTarget.Port(), setAlive, HeartbeatTimeout)),
		owned.Chain("from-pod", "filter hook prerouting priority -290", "iifname @pods goto "+chainQuery),
		owned.Chain("to-pod", "filter hook postrouting priority 300", "oifname @pods goto "+chainAnswer),
		owned.Chain("copy", "", copyRules("queries", "saddr", MaxQueryRate)...),
		owned.Chain("untrusted", "", copyRules("untrusted", "daddr", 1)...),
		// Without conntrack only the parser matches an answer with its query.
		owned.Chain("trusted", "", "ct direction reply counter "+queue, "ct state untracked counter "+queue, "goto node-local"),
		// A cache on the node can exempt its packets from conntrack. They come from no interface, or from loopback.
		owned.Chain("node-local", "", "iif 0 fib saddr type local counter "+queue, `iifname "lo" counter `+queue),
	}
	for _, name := range pods {
		out = append(out, owned.Element("pods", strconv.Quote(name), ""))
	}
	if host {
		out = append(out,
			owned.Chain("from-host", "filter hook output priority -290", "goto "+chainQuery),
			owned.Chain("to-host", "filter hook input priority 300", "goto "+chainAnswer))
	}
	return out
}

// copyRules returns rules that copy at most rate packets a second for each address of a client.
func copyRules(set, client string, rate int) (out []string) {
	for _, ip := range []string{"ip", "ip6"} {
		out = append(out, fmt.Sprintf("update @%s-%s { %[2]s %s limit rate over %d/second burst %[4]d packets } counter return", set, ip, client, rate))
	}
	return append(out, fmt.Sprintf("counter log group %d", LogGroup))
}

// DNSPort is the port on which the answers of untrusted servers are sampled.
const DNSPort = 53

// Servers returns the chains that select the packets of the servers.
func Servers(servers model.DNSServers) []owned.Object {
	ports := []string{strconv.Itoa(DNSPort)}
	var queries, answers []string
	add := func(servers []netip.AddrPort, target string) {
		for _, s := range servers {
			ip := "ip"
			if s.Addr().Is6() {
				ip = "ip6"
			}
			ports = append(ports, fmt.Sprint(s.Port()))
			queries = append(queries, fmt.Sprintf("%s daddr %s th dport %d goto copy", ip, s.Addr(), s.Port()))
			answers = append(answers, fmt.Sprintf("%s saddr %s th sport %d goto %s", ip, s.Addr(), s.Port(), target))
		}
	}
	add(servers.Trusted, "trusted")
	add(servers.NodeLocal, "node-local")
	answers = append(answers, fmt.Sprintf("th sport %d ct state established,untracked goto untrusted", DNSPort))
	slices.Sort(ports)
	skip := func(field string) []string {
		return []string{fmt.Sprintf("%s != { %s } return", field, strings.Join(slices.Compact(slices.Clone(ports)), ", ")), "meta l4proto != @" + setAlive + " return"}
	}
	return []owned.Object{
		owned.Chain(chainQuery, "", append(skip("th dport"), queries...)...),
		owned.Chain(chainAnswer, "", append(skip("th sport"), answers...)...),
	}
}

// KeepServers returns the chains of Servers as the kernel has them, or chains without a server.
func KeepServers(have owned.Contents) []owned.Object {
	out := Servers(model.DNSServers{})
	for i, o := range out {
		if have[o.Key].Intact() {
			out[i] = have[o.Key]
		}
	}
	return out
}
