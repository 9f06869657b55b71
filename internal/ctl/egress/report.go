// Package egress implements `causewayctl egress`. It merges what the agents observe of the egress addresses with the
// status of the EgressGateways.
package egress

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"

	api "github.com/causeway-net/causeway/api/egress"
	"github.com/causeway-net/causeway/internal/ctl/fleet"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/status"
)

// Report is the state of the egress addresses on one node or in a cluster. All lists are sorted.
type Report struct {
	Addresses []Address `json:"addresses"`
	Blocked   []Blocked `json:"blocked,omitempty"`
	// Gateways are the EgressGateways that lack addresses or nodes. Only the report of a cluster has them.
	Gateways []Gateway `json:"gateways,omitempty"`
	// Problems concern egress objects, annotations and settings.
	Problems []model.Problem `json:"problems,omitempty"`
	// Dropped counts the dropped packets of all nodes, by reason.
	Dropped map[string]uint64 `json:"dropped,omitempty"`
	// Enabled counts the nodes on which egress addresses are enabled. Disabled are the other nodes that responded.
	Enabled  int                 `json:"enabled"`
	Disabled []string            `json:"disabled,omitempty"`
	Silent   []fleet.Unreachable `json:"silent,omitempty"`
	// Incomplete is why the EgressGateways could not be listed.
	Incomplete string `json:"incomplete,omitempty"`
}

// Address is one egress address.
type Address struct {
	Address netip.Addr `json:"address"`
	Gateway string     `json:"gateway"` // namespace/name
	Holders []string   `json:"holders"` // the preferred one first
	// Active is the holder that most nodes reach. It is empty if no node reaches one.
	Active string `json:"active,omitempty"`
	// Standby are the other holders, without those that are known not to be ready.
	Standby []string `json:"standby,omitempty"`
	// Observed has the holder that each node's probes reach, by node. The value is empty if no holder replies.
	Observed map[string]string `json:"observed,omitempty"`
	Clients  []Client          `json:"clients,omitempty"`
	// Faults are disagreements between nodes, and holders that are missing or not ready.
	Faults []string `json:"faults,omitempty"`
}

// Client is a pod that uses an egress address.
type Client struct {
	Pod  string `json:"pod"`
	Node string `json:"node"`
}

// Blocked is a pod whose packets to a destination are dropped.
type Blocked struct {
	status.EgressBlocked
	Node string `json:"node"`
}

// Gateway is an EgressGateway that is not ready.
type Gateway struct {
	Name   string `json:"name"` // namespace/name
	Reason string `json:"reason"`
}

// OfNode returns the report of one node.
func OfNode(st status.Status) *Report { return merge(map[string]status.Status{st.Node: st}, nil, nil) }

// OfCluster queries the agents. whole must be set if f queries all nodes; the EgressGateways are then listed too.
func OfCluster(ctx context.Context, f *fleet.Fleet, whole bool) (*Report, error) {
	statuses, silent, err := fleet.QueryAll[status.Status](ctx, f, "--json", "status")
	if err != nil {
		return nil, err
	}
	var gateways []api.EgressGateway
	if whole {
		gateways, err = f.EgressGateways(ctx)
	}
	r := merge(statuses, silent, gateways)
	if err != nil {
		r.Incomplete = err.Error()
	}
	return r, nil
}

func merge(statuses map[string]status.Status, silent []fleet.Unreachable, gateways []api.EgressGateway) *Report {
	r := &Report{Addresses: []Address{}, Silent: silent, Dropped: map[string]uint64{}}
	addresses := r.addGateways(gateways)
	for _, node := range slices.Sorted(maps.Keys(statuses)) {
		r.addNode(node, statuses[node], addresses)
	}
	for _, addr := range slices.SortedFunc(maps.Keys(addresses), netip.Addr.Compare) {
		a := addresses[addr]
		a.findActive()
		a.checkHolders(statuses, silent)
		slices.SortStableFunc(a.Clients, func(x, y Client) int { return cmp.Compare(x.Pod, y.Pod) })
		r.Addresses = append(r.Addresses, *a)
	}
	slices.SortStableFunc(r.Blocked, func(x, y Blocked) int { return cmp.Compare(x.Pod, y.Pod) })
	return r
}

// addGateways records the gateways that are not ready, and returns the allocated addresses.
func (r *Report) addGateways(gateways []api.EgressGateway) map[netip.Addr]*Address {
	addresses := map[netip.Addr]*Address{}
	for i := range gateways {
		g := &gateways[i]
		name := g.Namespace + "/" + g.Name
		switch ready := meta.FindStatusCondition(g.Status.Conditions, "Ready"); {
		case ready != nil && ready.Status != "True":
			r.Gateways = append(r.Gateways, Gateway{name, cmp.Or(ready.Message, ready.Reason)})
		case len(g.Status.Addresses) > 0:
		case g.Spec.Replicas != nil && *g.Spec.Replicas == 0:
			r.Gateways = append(r.Gateways, Gateway{name, "no address: replicas is 0"})
		default:
			r.Gateways = append(r.Gateways, Gateway{name, "no address yet; check that the controller runs"})
		}
		for _, a := range g.Status.Addresses {
			if addr, err := netip.ParseAddr(a.Address); err == nil {
				addresses[addr] = &Address{Address: addr, Gateway: name, Holders: a.Nodes, Observed: map[string]string{}}
			}
		}
	}
	slices.SortFunc(r.Gateways, func(x, y Gateway) int { return cmp.Compare(x.Name, y.Name) })
	return addresses
}

func (r *Report) addNode(node string, st status.Status, addresses map[netip.Addr]*Address) {
	for _, p := range st.Problems {
		if concernsEgress(p) && !slices.Contains(r.Problems, p) {
			r.Problems = append(r.Problems, p)
		}
	}
	if st.Egress == nil {
		r.Disabled = append(r.Disabled, node)
		return
	}
	r.Enabled++
	for _, seen := range st.Egress.Addresses {
		a := addresses[seen.Address]
		if a == nil {
			a = &Address{Address: seen.Address, Gateway: seen.Gateway, Holders: seen.Holders, Observed: map[string]string{}}
			addresses[seen.Address] = a
		}
		a.Observed[node] = seen.Active
		for _, pod := range seen.Pods {
			a.Clients = append(a.Clients, Client{pod, node})
		}
	}
	for _, b := range st.Egress.Blocked {
		r.Blocked = append(r.Blocked, Blocked{b, node})
	}
	for reason, n := range st.Egress.Dropped {
		if n > 0 {
			r.Dropped[reason] += n
		}
	}
}

// concernsEgress must not match the egress rules of policies.
func concernsEgress(p model.Problem) bool {
	text := p.Object.Kind + " " + p.Field + " " + p.Message
	return slices.ContainsFunc([]string{api.Kind, "egressIP", "egress.projectcalico.org/", "egress address"}, func(word string) bool { return strings.Contains(text, word) })
}

// findActive sets Active, and adds a fault for the nodes that observe something else.
func (a *Address) findActive() {
	observers := map[string][]string{}
	for _, node := range slices.Sorted(maps.Keys(a.Observed)) {
		observers[a.Observed[node]] = append(observers[a.Observed[node]], node)
	}
	reached := slices.Sorted(maps.Keys(observers))
	for _, holder := range slices.Concat(a.Holders, reached) { // the preferred holder wins a tie
		if holder != "" && len(observers[holder]) > 0 && (a.Active == "" || len(observers[holder]) > len(observers[a.Active])) {
			a.Active = holder
		}
	}
	for _, holder := range reached {
		switch holder {
		case "":
			a.Faults = append(a.Faults, fmt.Sprintf("no holder replies to %s: see routes %s", firstFew(observers[""]), a.Address))
		case a.Active:
		default:
			a.Faults = append(a.Faults, fmt.Sprintf("the nodes disagree: %s is active for %s", holder, firstFew(observers[holder])))
		}
	}
}

// checkHolders sets Standby, and adds a fault for each holder that is not ready. Holders that were not queried count as
// standbys.
func (a *Address) checkHolders(statuses map[string]status.Status, silent []fleet.Unreachable) {
	if len(a.Holders) == 0 {
		a.Faults = append(a.Faults, "no node holds the address")
	}
	held := func(seen status.EgressAddress) bool { return seen.Address == a.Address && seen.Held }
	for _, node := range a.Holders {
		switch st, responded := statuses[node]; {
		case slices.ContainsFunc(silent, func(u fleet.Unreachable) bool { return u.Node == node }):
			a.Faults = append(a.Faults, "the agent of "+node+" does not respond")
		case responded && (st.Egress == nil || !slices.ContainsFunc(st.Egress.Addresses, held)):
			a.Faults = append(a.Faults, node+" does not translate to the address")
		case responded && !slices.Contains(st.Adverts, netip.PrefixFrom(a.Address, a.Address.BitLen())):
			a.Faults = append(a.Faults, node+" does not advertise the address")
		case node != a.Active:
			a.Standby = append(a.Standby, node)
		}
	}
}
