package differential

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
)

// difference is a deliberate difference between a node and a router with its default configuration. It is
// either configured into the reference, or left out of the comparison.
type difference struct {
	name             string
	causeway, router string // the cells of the table in docs/reference/bgp-differences.md
	// config has the configuration that makes each reference behave like Causeway.
	config map[string]string
	// ignore removes the difference from both views.
	ignore func(p *pair, causeway, reference view)
}

// differences is the complete list. Any other difference fails the test.
var differences = []difference{
	{
		name:     "no-transit",
		causeway: "does not advertise an eBGP peer's routes to another eBGP peer, unless a BGPFilter accepts them",
		router:   "advertises them",
		config:   map[string]string{"bird": "if from_ebgp() then reject;", "frr": "match as-path local"},
	},
	{
		name:     "cluster-ranges",
		causeway: "re-advertises routes to routers only if they are in a pool or a Service range, unless a BGPFilter accepts them",
		router:   "advertises all of them",
		config:   map[string]string{"bird": "if source = RTS_BGP && !in_cluster() then reject;"},
	},
	{
		name:     "ecmp",
		causeway: "installs all equal paths, also those from different AS numbers",
		router:   "needs `merge paths` (BIRD) or `as-path multipath-relax` (FRR)",
		config:   map[string]string{"bird": "merge paths on;", "frr": "bgp bestpath as-path multipath-relax"},
	},
	{
		name:     "graceful-shutdown",
		causeway: "gives LOCAL_PREF 1 to an eBGP peer's routes with GRACEFUL_SHUTDOWN",
		router:   "gives them 0 (FRR) or needs a filter (BIRD)",
		config:   map[string]string{"bird": "if (65535, 0) ~ bgp_community then bgp_local_pref = 1;"},
	},
	{
		name:     "as-zero",
		causeway: "rejects a path with AS 0 (RFC 7607)",
		router:   "rejects it (FRR) or accepts it (BIRD 2.0)",
		config:   map[string]string{"bird": "if 0 ~ bgp_path then reject;"},
	},
	{
		name:     "tie-break",
		causeway: "re-advertises any one of several equal paths, usually the oldest",
		router:   "chooses by router ID (BIRD) or by age (FRR)",
		ignore: func(p *pair, causeway, reference view) {
			if !p.Transit && !slices.ContainsFunc(p.Peers, peer.IBGP) {
				return // the node re-advertises nothing
			}
			for e, r := range reference {
				if e.peer == 0 && strings.Contains(r["via"], ",") {
					for _, peer := range p.Peers {
						delete(causeway, entry{peer.N, e.prefix})
						delete(reference, entry{peer.N, e.prefix})
					}
				}
			}
		},
	},
	{
		name:     "link-local-next-hop",
		causeway: "sends only the global IPv6 next hop on a numbered link",
		router:   "adds the link-local one (RFC 2545)",
		ignore: func(_ *pair, _, reference view) {
			for _, r := range reference {
				if global, _, both := strings.Cut(r["next_hop"], " "); both {
					r["next_hop"] = global
				}
			}
		},
	},
	{
		name:     "own-med",
		causeway: "sends its own routes without a MED",
		router:   "sends MED 0 (FRR)",
		ignore: func(_ *pair, _, reference view) {
			for _, r := range reference {
				if r["med"] == "0" {
					delete(r, "med")
				}
			}
		},
	},
	{
		name:     "reflector-attributes",
		causeway: "as a route reflector, sets ORIGINATOR_ID and CLUSTER_LIST also on its own routes and on those of eBGP peers",
		router:   "sets them only on the routes of iBGP peers",
		ignore: func(p *pair, causeway, reference view) {
			for e, r := range causeway {
				if p.Reflector && reference[e]["cluster_list"] == "" {
					delete(r, "originator_id")
					delete(r, "cluster_list")
				}
			}
		},
	},
}

// configFor returns the configuration of a difference for the templates.
func configFor(name, reference string) (string, error) {
	for _, d := range differences {
		if text, ok := d.config[reference]; ok && d.name == name {
			return text, nil
		}
	}
	return "", fmt.Errorf("difference %q has no configuration for %s", name, reference)
}

func TestDifferencesAreDocumented(t *testing.T) {
	doc, err := os.ReadFile("../../docs/reference/bgp-differences.md")
	if err != nil {
		t.Fatal(err)
	}
	var table strings.Builder
	table.WriteString("| a node | FRR or BIRD by default |\n|---|---|\n")
	for _, d := range differences {
		fmt.Fprintf(&table, "| %s | %s |\n", d.causeway, d.router)
	}
	if !strings.Contains(string(doc), table.String()+"\n") {
		t.Errorf("docs/reference/bgp-differences.md must have this table:\n%s", &table)
	}
}
