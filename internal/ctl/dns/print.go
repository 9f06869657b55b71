package dns

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/causeway-net/causeway/internal/explain"
	"github.com/causeway-net/causeway/internal/match/domain"
	"github.com/causeway-net/causeway/internal/status"
)

func (r *report) print(to io.Writer) error {
	w := tabwriter.NewWriter(to, 0, 8, 2, ' ', 0)
	row := func(node string, cells ...string) {
		if r.local == nil {
			fmt.Fprint(w, node, "\t")
		}
		fmt.Fprintln(w, strings.Join(cells, "\t"))
	}
	row("NODE", "CLIENT", "ADDRESS", "EXPIRY", "IN A RULE", "NAME")
	for _, node := range slices.Sorted(maps.Keys(r.Nodes)) {
		n := r.Nodes[node]
		for _, c := range n.Clients {
			for _, x := range c.Resolutions {
				row(node, clientName(c), x.Addr.String(), expiry(x, n.Now), map[bool]string{true: "yes", false: "no"}[x.Matched], explain.FormatChain(x.Chain))
			}
		}
	}
	for _, note := range r.notes() {
		fmt.Fprintln(w, note)
	}
	return w.Flush()
}

// notes returns the reasons for which rows may be missing.
func (r *report) notes() (out []string) {
	clients, rows := 0, 0
	for _, node := range slices.Sorted(maps.Keys(r.Nodes)) {
		n := r.Nodes[node]
		if n.State != nil && n.State.Fault() != "" {
			out = append(out, fmt.Sprintf("%s is not learning addresses: %s", node, n.State.Fault()))
		}
		for _, c := range n.Clients {
			clients, rows = clients+1, rows+len(c.Resolutions)
			if c.Untrusted.IsValid() {
				out = append(out, fmt.Sprintf("%s on %s uses the DNS server %s, which is not in dnsTrustedServers", clientName(c), node, c.Untrusted))
			}
			if c.Unread != "" {
				out = append(out, fmt.Sprintf("Answers to %s on %s have passed unread in the last ten minutes: %s", clientName(c), node, c.Unread))
			}
		}
		if n.More > 0 {
			out = append(out, fmt.Sprintf("and %d more on %s: select a pod or a --name", n.More, node))
		}
	}
	for _, s := range r.Silent {
		out = append(out, fmt.Sprintf("No answer from %s: %s", s.Node, s.Why))
	}
	switch {
	case len(out)+rows > 0:
		return out
	case clients > 0 && r.name != "":
		return []string{fmt.Sprintf("No recent answer has the name %s. Without --name the command lists all names", r.name)}
	case clients > 0:
		return []string{"No recent answer of a trusted server. If queries fail, look for port 53 in causewayctl denied"}
	case r.client != "":
		return []string{fmt.Sprintf("The DNS answers to %s are not read: none of its policies has DNS names, or it is not on the queried node", r.client)}
	}
	return []string{"No DNS answers are read: no policy with DNS names selects a pod or host"}
}

func clientName(c status.DNSClient) string {
	return cmp.Or(strings.TrimPrefix(c.Namespace+"/"+c.Pod, "/"), c.Interface, "host")
}

func expiry(r domain.Resolution, now time.Time) string {
	switch {
	case r.Evicted:
		return "evicted " + explain.FormatDuration(now.Sub(r.Expires)) + " ago"
	case r.Expired:
		return "expired " + explain.FormatDuration(now.Sub(r.Expires)) + " ago"
	}
	return "in " + explain.FormatDuration(r.Expires.Sub(now))
}
