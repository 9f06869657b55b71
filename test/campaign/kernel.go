package campaign

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"

	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/topology/fabric"
)

// freshAgent is the kind of the event that records checkFreshAgent.
const freshAgent = "fresh-agent"

// removeEverything deletes all of the agent's objects except the pods' links and the routing rules.
const removeEverything = `ip link delete egress.cali; ip link delete egress.cali-tx; ip link delete balance.cali
nft flush ruleset; ipset destroy; ip route flush proto 82; ip -6 route flush proto 82
ip link delete vxlan.calico; ip link delete vxlan-v6.calico; true`

// checkFreshAgent compares the node's kernel state with the state that a new agent builds from nothing (I5).
func (b *testbed) checkFreshAgent(ctx context.Context, h *host) error {
	if err := b.keepBackend(ctx, h); err != nil {
		return err
	}
	if err := b.awaitSettled(ctx); err != nil {
		return err
	}
	before, err := b.quietKernelState(ctx, h)
	if err != nil {
		return err
	}
	if err := b.replaceAgent(ctx, h, freshAgent, removeEverything); err != nil {
		return err
	}
	if err := b.awaitConverged(ctx, 0); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, lab.Slow(5*resync))
	defer cancel()
	return await(ctx, "kernel state of "+h.String(), func() error {
		after, err := b.quietKernelState(context.WithoutCancel(ctx), h) // the timeout must not hide the difference
		if err != nil {
			return err
		}
		return compareLines(b.withoutExpiring(before), b.withoutExpiring(after))
	})
}

// replaceAgent stops the agent with SIGTERM, runs a script in the node, and starts the agent again.
func (b *testbed) replaceAgent(ctx context.Context, h *host, kind, script string) error {
	h.agent.mu.Lock()
	defer h.agent.mu.Unlock()
	defer h.health.disturb()()
	defer b.history.record(event{kind: kind, host: h})()
	return h.agent.restart(ctx, syscall.SIGTERM, func() error {
		_, err := h.node.Exec(ctx, "sh", "-c", script)
		return err
	})
}

// keepBackend sets nftablesMode to the backend of the host's running agent, so that the next agent uses the same one.
func (b *testbed) keepBackend(ctx context.Context, h *host) error {
	return await(ctx, "backend of "+h.String(), func() error {
		st, err := fabric.Status(ctx, h.node)
		if nftables := st.Policy.Backend == "nftables"; err == nil && nftables != b.settings.nftables {
			b.settings.nftables = nftables
			return b.store.apply(ctx, b.settings.felix(), 0)
		}
		return err
	})
}

// awaitSettled waits for changes that outlast the agents' convergence. A restarted BIRD advertises no routes until its
// recovery ends, and old tunnel devices are removed after a delay.
func (b *testbed) awaitSettled(ctx context.Context) error {
	recovered := false
	return await(ctx, "end of all changes", func() error {
		out, err := b.lab.Node("tor2").Exec(ctx, "birdc", "show", "status")
		if err != nil {
			return err
		}
		if strings.Contains(out, "Graceful restart recovery") {
			recovered = true
			return errors.New("tor2 is in graceful restart recovery")
		}
		if recovered { // wait for tor2's routes to arrive
			recovered = false
			sleep(ctx, lab.Slow(repairTime))
		}
		for _, h := range b.hosts {
			st, err := fabric.Status(ctx, h.node)
			if err != nil {
				return err
			}
			if e := st.Encapsulation; e.Waiting != "" || e.Error != "" {
				return fmt.Errorf("%s: %s %s", h, e.Waiting, e.Error)
			}
		}
		return nil
	})
}

// compareLines returns the lines that only one of two sorted lists has.
func compareLines(before, after []string) error {
	const maxLines = 20
	var lines []string
	for _, side := range []struct {
		label      string
		has, lacks []string
	}{{"only before", before, after}, {"only with a fresh agent", after, before}} {
		for _, line := range side.has {
			if _, found := slices.BinarySearch(side.lacks, line); !found {
				lines = append(lines, fmt.Sprintf("%s: %.300s", side.label, line))
			}
		}
	}
	if len(lines) == 0 {
		return nil
	}
	return fmt.Errorf("%d lines differ:\n    %s", len(lines), strings.Join(lines[:min(len(lines), maxLines)], "\n    "))
}

// kernelDumps are the commands that list the agent's objects, each with the function that makes comparable lines of its output.
var kernelDumps = []struct {
	script string
	lines  func(string) ([]string, error)
}{
	{"ip -o route show proto 82", routeLines},
	{"ip -o -6 route show proto 82", routeLines},
	{"ip rule; ip -6 rule; ip -o route show table all | grep -E '7179|7180|egress' || true", plainLines},
	{"ip -br address | awk '/^(cali|vxlan)/ {print $1, $3}'; bridge fdb | grep vxlan; ip neigh show nud permanent", plainLines},
	{"cd /proc/sys/net; grep -H . ipv[46]/conf/all/forwarding ipv[46]/conf/cali*/forwarding ipv4/conf/cali*/proxy_arp ipv4/conf/cali*/rp_filter", plainLines},
	{`ipset save | awk '{print $1, $2, $3}'`, plainLines},
	{"iptables-save", iptablesLines},
	{"ip6tables-save", iptablesLines},
	{`nft list tables | while read -r _ family name; do case $name in causeway*) nft -j -s list table $family $name; esac; done`, nftablesLines},
}

// kernelState returns the agent's routes, links, sysctls, sets and rules as sorted lines.
func (h *host) kernelState(ctx context.Context) ([]string, error) {
	var state []string
	for i, dump := range kernelDumps {
		text, err := h.node.Exec(ctx, "sh", "-c", dump.script)
		if err != nil {
			return nil, err
		}
		lines, err := dump.lines(text)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", dump.script, err)
		}
		for _, line := range lines {
			state = append(state, fmt.Sprint(i, " ", strings.TrimSpace(line)))
		}
	}
	slices.Sort(state)
	return state, nil
}

func plainLines(text string) ([]string, error) {
	return strings.Split(strings.TrimSpace(text), "\n"), nil
}

// routeLines sorts the next hops of each route.
func routeLines(text string) (out []string, _ error) {
	for line := range strings.Lines(text) {
		parts := strings.Split(line, `\`)
		for i := range parts {
			parts[i] = strings.TrimSpace(parts[i])
		}
		slices.Sort(parts[1:])
		out = append(out, strings.Join(parts, " "))
	}
	return out, nil
}

// iptablesLines returns the chains of the agent, and all rules with their position in the chain.
func iptablesLines(text string) (out []string, _ error) {
	table, position := "", map[string]int{}
	for line := range strings.Lines(text) {
		switch fields := strings.Fields(line); {
		case strings.HasPrefix(line, "*"):
			table = fields[0]
		case table == "*nat" && strings.Contains(text, "translates nothing"):
			// Skip: a NAT rule deliberately remains after natOutgoing is disabled, so that existing connections stay
			// translated.
		case table == "*filter" && !strings.Contains(text, ":cali-FORWARD ") && (strings.Contains(line, "cali-vxlan") || strings.HasSuffix(line, " -j ACCEPT\n")):
			// Skip: with the nftables backend, these rules accept pod traffic in an existing iptables filter table
			// (iptables.Passthrough).
		case strings.HasPrefix(line, ":cali"):
			out = append(out, table+" "+fields[0])
		case strings.HasPrefix(line, "-A "):
			position[table+fields[1]]++
			out = append(out, fmt.Sprint(table, " ", position[table+fields[1]], " ", strings.TrimSpace(line)))
		}
	}
	return out, nil
}

// nftablesLines returns one line for each object and each set element. A rule has its position instead of its handle.
func nftablesLines(text string) (out []string, _ error) {
	position := map[string]int{}
	for decoder := json.NewDecoder(strings.NewReader(text)); decoder.More(); {
		var table struct{ Nftables []map[string]map[string]any }
		if err := decoder.Decode(&table); err != nil {
			return nil, err
		}
		for _, entry := range table.Nftables {
			for kind, fields := range entry {
				if kind == "chain" && fields["name"] == "nat-postrouting" {
					continue // it stays, without rules, after natOutgoing was switched off
				}
				delete(fields, "handle")
				if fields["table"] == balancerTable {
					delete(fields, "comment") // a digest that depends on the index of the link
				}
				if kind == "rule" {
					chain := fmt.Sprintln(fields["family"], fields["table"], fields["chain"])
					position[chain]++
					fields["position"] = position[chain]
				}
				if devices, ok := fields["dev"].([]any); ok { // a flowtable lists them in the order of their addition
					slices.SortFunc(devices, func(a, b any) int { return strings.Compare(fmt.Sprint(a), fmt.Sprint(b)) })
				}
				elements, _ := fields["elem"].([]any)
				delete(fields, "elem")
				if fields["name"] == "transaction" || strings.Contains(fmt.Sprint(fields["flags"]), "timeout") {
					elements = nil // the random mark of the agent's last write; elements that packets add
				}
				if fields["table"] == balancerTable && (fields["name"] == "changed" || fields["name"] == "unsure") {
					elements = nil // the addresses with a recent change
				}
				for _, element := range elements {
					out = append(out, fmt.Sprint("element ", fields["name"], " ", element))
				}
				out = append(out, fmt.Sprint(kind, " ", fields))
			}
		}
	}
	return out, nil
}
