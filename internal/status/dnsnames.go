package status

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/causeway-net/causeway/internal/match/domain"
	"github.com/causeway-net/causeway/internal/text/plural"
)

// DNSQuery selects learned names. The zero value selects all.
type DNSQuery struct {
	Client End
	Name   string // a result of domain.Parse
}

// ParseDNSQuery validates a client, which is NAMESPACE/POD or an address, and a name. Both may be empty.
func ParseDNSQuery(client, name string) (q DNSQuery, err error) {
	if client != "" {
		if q.Client, err = parseEnd("client", client); err != nil {
			return q, err
		}
	}
	if name != "" {
		if q.Name, err = domain.Parse(name); err != nil {
			return q, fmt.Errorf("name: is %q; %w", name, err)
		}
	}
	return q, nil
}

// Selector returns a function that reports whether a chain has the name, or begins with the name and a search domain.
func (q DNSQuery) Selector() func(chain domain.Names) bool {
	names := domain.NewSet(q.Name)
	return func(chain domain.Names) bool {
		return q.Name == "" || names.Match(chain) != "" || strings.HasPrefix(string(chain), q.Name+".")
	}
}

// DNSNames has the names that the clients of one node have resolved.
type DNSNames struct {
	Node    string      `json:"node"`
	Now     time.Time   `json:"now"` // the node's clock, to which the resolutions' times refer
	State   *DNSPolicy  `json:"state,omitempty"`
	Clients []DNSClient `json:"clients,omitempty"`
	More    int         `json:"more,omitempty"` // omitted resolutions
	// Policies are the client's policies that match the query's name, if there is one client.
	Policies []string `json:"policies,omitempty"`
}

func (s *Server) dnsNames(w http.ResponseWriter, r *http.Request) {
	q, err := ParseDNSQuery(r.URL.Query().Get("client"), r.URL.Query().Get("name"))
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	answer(w, s.cfg.DNSNames(q))
}

// ErrNoDNSPolicy is returned for an agent of a release without policy by DNS name.
var ErrNoDNSPolicy = errors.New("the agent's version has no policy by DNS name: upgrade it")

// FetchDNSNames returns the learned names from the agent at socket. ParseDNSQuery defines client and name.
func FetchDNSNames(ctx context.Context, socket, client, name string) (n DNSNames, err error) {
	if err = ask(ctx, socket, "/dns", url.Values{"client": {client}, "name": {name}}, &n); errors.Is(err, errOtherVersion) {
		err = ErrNoDNSPolicy
	}
	return n, err
}

// Addresses returns the addresses of a name from the response for one client, by descending expiry. If there is none,
// the error has the reason.
func (n *DNSNames) Addresses(name string) (out []netip.Addr, err error) {
	if len(n.Clients) == 0 {
		return nil, errors.New("no node has this name, and the source's DNS answers are not read because none of its policies has DNS names: specify an address")
	}
	names, seen := domain.NewSet(name), map[netip.Addr]bool{}
	byExpiry := func(a, b domain.Resolution) int { return cmp.Or(b.Expires.Compare(a.Expires), a.Addr.Compare(b.Addr)) }
	for _, r := range slices.SortedFunc(slices.Values(n.Clients[0].Resolutions), byExpiry) {
		if names.Match(r.Chain) != "" && !seen[r.Addr] {
			seen[r.Addr], out = true, append(out, r.Addr)
		}
	}
	if len(out) > 0 {
		return out, nil
	}
	rules := "None of its policies has the name"
	if len(n.Policies) > 0 {
		rules = "The name is in " + plural.List(n.Policies, maxListed)
	}
	return nil, fmt.Errorf("the source has no recent answer for this name. %s. %s", rules, n.whyUnresolved())
}

func (n *DNSNames) whyUnresolved() string {
	switch c := n.Clients[0]; {
	case n.State.Fault() != "":
		return "The node is not learning addresses: " + n.State.Fault()
	case len(c.Resolutions) > 0:
		return fmt.Sprintf("The source has resolved %s, perhaps with a search domain: specify that name", c.Resolutions[0].Chain.First())
	case c.Untrusted.IsValid():
		return fmt.Sprintf("The source uses the DNS server %s, which is not in dnsTrustedServers", c.Untrusted)
	}
	return "Resolve it in the source and try again; if that fails, look for port 53 in causewayctl denied"
}
