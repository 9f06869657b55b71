package routes

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"testing"
)

// remediesFile has Calico's routes for each remedy's set.
const remediesFile = "testdata/remedies.json"

var remediesFlag = flag.Bool("remedies", false, "run Calico, and write "+remediesFile)

// remedy is a cell of the column "to get Calico's routes" in docs/reference/bgp-differences.md. Both fields are the JSON of a set.
type remedy struct {
	difference string
	set        string // is applied over remedyBase
	change     string // is applied over the set, for Causeway alone
}

const (
	remedyBase = `{"pools": [{"cidr": "10.244.0.0/16", "blockSize": 26}], "pods": [{"addr": "10.244.1.5"}],
		"peers": {"tor1": {}, "tor2": {}, "ibgp1": {}, "node2": {}}}`
	acceptOutside = `"filters": {"a": {"exportV4": [{"action": "Accept", "cidr": "192.0.2.0/24", "matchOperator": "In"}]}}`
	acceptPool    = `{"action": "Accept", "cidr": "10.244.0.0/16", "matchOperator": "In"`
	// transit makes a path with the node's AS visible. Only an eBGP router keeps such a path.
	transit = `"filters": {"a": {"exportV4": [` + acceptPool + `, "source": "RemotePeers"}]}}`
)

// exportRule returns a change that gives some peers one export rule.
func exportRule(rule string, peers ...string) string {
	filtered := object{}
	for _, name := range peers {
		filtered[name] = peer{options: options{Filters: []string{"remedy"}}}
	}
	return fmt.Sprintf(`{"filters": {"remedy": {"exportV4": [%s]}}, "peers": %s}`, rule, toJSON(filtered))
}

var remedies = []remedy{
	{"routes-to-nodes", `{"routes": [{"from": "tor1", "prefix": "0.0.0.0/0"}]}`,
		exportRule(`{"action": "Reject", "cidr": "0.0.0.0/0", "matchOperator": "Equal"}`, "node2")},
	{"inside-blocks", `{"routes": [{"from": "node2", "prefix": "10.244.1.9/32"}]}`,
		exportRule(`{"action": "Reject", "cidr": "10.244.1.0/26", "matchOperator": "In", "source": "RemotePeers"}`, "tor1", "tor2")},
	{"service-ranges", `{"excluded": true, "config": {"serviceExternalIPs": [{"cidr": "203.0.113.0/24"}]}, "routes": [{"from": "ibgp1", "prefix": "203.0.113.7/32"}]}`,
		exportRule(`{"action": "Reject", "cidr": "203.0.113.0/24", "matchOperator": "In", "source": "RemotePeers"}`, "tor1", "tor2")},
	{"selector-options", `{` + transit + `, "peers": {"node2": {"numAllowedLocalASNumbers": 1}, "tor2": {"filters": ["a"]}},
		"routes": [{"from": "node2", "prefix": "10.244.3.0/26", "path": [64512]}]}`,
		`{"peers": {"node2": {}}}`},
	{"no-transit", `{"routes": [{"from": "tor1", "prefix": "10.244.3.0/26"}]}`,
		exportRule(acceptPool+`, "source": "RemotePeers"}`, "tor2")},
	{"from-nodes", `{` + acceptOutside + `, "peers": {"tor2": {"filters": ["a"]}}, "routes": [{"from": "node2", "prefix": "192.0.2.0/24"}]}`,
		`{"filters": {"b": {"importV4": [{"action": "Accept", "cidr": "192.0.2.0/24", "matchOperator": "In"}]}}, "peers": {"node2": {"filters": ["b"]}}}`},
	{"unexported-blocks", `{"pools": [{"cidr": "10.244.0.0/16", "blockSize": 26, "disableBGPExport": true}],
		"filters": {"a": {"exportV4": [` + acceptPool + `}]}}, "peers": {"tor1": {"filters": ["a"]}}}`,
		`{"pools": [{"disableBGPExport": false}], "filters": {"b": {"exportV4": [{"action": "Reject", "cidr": "10.244.0.0/16", "matchOperator": "In"}]}},
		"peers": {"tor2": {"filters": ["b"]}, "ibgp1": {"filters": ["b"]}, "node2": {"filters": ["b"]}}}`},
	{"service-addresses", `{"config": {"serviceClusterIPs": [{"cidr": "10.96.0.0/24"}], "serviceExternalIPs": [{"cidr": "203.0.113.0/24"}]},
		"services": [{"clusterIP": "10.96.5.10", "externalIP": "203.0.113.7", "loadBalancerIP": "198.51.100.9", "local": true, "endpointHere": true}]}`,
		`{"config": {"serviceClusterIPs": [{"cidr": "10.96.0.0/24"}, {"cidr": "10.96.5.10/32"}]}}`},
	{"local-as", `{` + transit + `, "peers": {"tor1": {"localASNumber": 64600}, "tor2": {"filters": ["a"]}},
		"routes": [{"from": "tor1", "prefix": "10.244.3.0/26", "path": [64512]}]}`,
		`{"peers": {"tor1": {"localASNumber": 64600, "numAllowedLocalASNumbers": 1}}}`},
	{"missing-filter", `{"peers": {"tor1": {"filters": ["missing"]}}}`, `{"peers": {"tor1": {}}}`},
	{"matched-communities", `{"config": {"prefixAdvertisements": [{"cidr": "10.244.0.0/16", "communities": ["100:1"]}]},
		"filters": {"a": {"exportV4": [{"action": "Reject", "communities": {"values": ["100:1"]}}]}}, "peers": {"tor1": {"filters": ["a"]}}}`,
		`{"filters": {"a": {"exportV4": [{"action": "Reject", "communities": {"values": ["100:1"]}, "source": "RemotePeers"}]}}}`},
	{"local-pref", `{}`, exportRule(acceptPool+`, "operations": [{"setPriority": {"value": 1024}}]}`, "ibgp1", "node2")},
	{"next-hop", `{"routes": [{"from": "node2", "prefix": "10.244.3.0/26"}]}`, `{"peers": {"tor1": {"nextHopMode": "Self"}}}`},
	{"mesh-next-hop", `{"mesh": true, "peers": {"node3": {}}, "routes": [{"from": "ibgp1", "prefix": "10.244.3.0/26"}]}`,
		`{"mesh": false, "peers": {"node3": {"nextHopMode": "Keep"}}}`},
}

// remedied has, for each remedy, the sorted keys of the routes that differ from Calico's without it.
var remedied = map[string][]string{
	"routes-to-nodes":     {"node2 0.0.0.0/0"},
	"inside-blocks":       {"tor1 10.244.1.9/32", "tor2 10.244.1.9/32"},
	"service-ranges":      {"tor1 203.0.113.7/32", "tor2 203.0.113.7/32"},
	"selector-options":    {"tor2 10.244.3.0/26"},
	"no-transit":          {"tor2 10.244.3.0/26"},
	"from-nodes":          {"tor2 192.0.2.0/24"},
	"unexported-blocks":   {"tor1 10.244.1.0/26"},
	"service-addresses":   {"ibgp1 10.96.5.10/32", "node2 10.96.5.10/32", "tor1 10.96.5.10/32", "tor2 10.96.5.10/32"},
	"local-as":            {"tor2 10.244.3.0/26"},
	"missing-filter":      {"tor1 10.244.1.0/26"},
	"matched-communities": {"tor1 10.244.1.0/26"},
	"local-pref":          {"ibgp1 10.244.1.0/26", "node2 10.244.1.0/26"},
	"next-hop":            {"tor1 10.244.3.0/26"},
	"mesh-next-hop":       {"node3 10.244.3.0/26"},
}

func overlay(t *testing.T, texts ...string) *set {
	t.Helper()
	s := &set{}
	for _, text := range texts {
		if err := json.Unmarshal([]byte(text), s); err != nil {
			t.Fatalf("%s: %v", text, err)
		}
	}
	return s
}

// TestRemedies_Slow applies each documented remedy. The set must show its difference without the remedy, and not with it.
func TestRemedies_Slow(t *testing.T) {
	t.Parallel()
	if *remediesFlag {
		recordRemedies(t)
	}
	var calico map[string]view
	text, err := os.ReadFile(remediesFile)
	if err := errors.Join(err, json.Unmarshal(text, &calico)); err != nil {
		t.Fatal(err)
	}
	var agent causeway
	defer func() {
		if err := agent.stop(); err != nil {
			t.Error(err)
		}
	}()
	for _, r := range remedies {
		before := overlay(t, remedyBase, r.set)
		check := func(differing []string) func(view) error {
			return func(got view) error {
				f := newFacts(before, withMarksOf(got, calico[r.difference]))
				x := expect(f, r.difference)
				if keys := x.differing(got); !slices.Equal(keys, differing) {
					return fmt.Errorf("%q differ, want %q: %w", keys, differing, x.check(f, got))
				}
				return nil
			}
		}
		if err := agent.await(t.Context(), before, check(remedied[r.difference])); err != nil {
			t.Errorf("%s, without the remedy: %v", r.difference, err)
		}
		if err := agent.await(t.Context(), overlay(t, remedyBase, r.set, r.change), check(nil)); err != nil {
			t.Errorf("%s, with the remedy: %v", r.difference, err)
		}
	}
}

// withMarksOf returns calico with acceptedMark on the routes that have it in got, because a remedy's rule adds it.
func withMarksOf(got, calico view) view {
	out := view{}
	for key := range calico {
		a := calico.get(key)
		if got.get(key).accepted() && !a.accepted() {
			a.add(acceptedMark)
		}
		out[key] = *a
	}
	return out
}

func recordRemedies(t *testing.T) {
	c := newCalico(t)
	views := map[string]view{}
	for i, r := range remedies {
		views[r.difference] = c.mustRun(t, uint64(i), overlay(t, remedyBase, r.set))
	}
	if t.Failed() {
		t.FailNow()
	}
	if err := os.WriteFile(remediesFile, []byte(toJSON(views)+"\n"), 0o644); err != nil {
		t.Fatal(err)
	}
}
