package controller

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	api "github.com/causeway-net/causeway/api/egress"
	"github.com/causeway-net/causeway/internal/controller"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/egress"
	"github.com/causeway-net/causeway/internal/match/selector"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/serviceaddr"
)

// The condition of an EgressGateway and its reasons. reasonInvalid and reasonNoFreeAddress apply too.
const (
	conditionReady = "Ready"

	reasonAssigned           = "Assigned"
	reasonPoolNotFound       = "PoolNotFound"
	reasonPoolUnsuitable     = "PoolUnsuitable"
	reasonAddressUnavailable = "AddressUnavailable"
	reasonAddressConflict    = "AddressConflict"
	reasonScaledToZero       = "ScaledToZero"
	reasonSupportDisabled    = "EgressIPSupportDisabled"
	reasonNoNodes            = "NoNodes"
	reasonTooFewNodes        = "TooFewNodes"
	reasonNodesNotReady      = "NodesNotReady"
)

// maxProblems limits the message of the condition.
const maxProblems = 8

type problem struct{ reason, message string }

// problems explain why a gateway is not ready. The first is the reason of the condition.
type problems []problem

func (ps *problems) add(reason, format string, args ...any) {
	if p := (problem{reason, fmt.Sprintf(format, args...)}); len(*ps) < maxProblems && !slices.Contains(*ps, p) {
		*ps = append(*ps, p)
	}
}

func (ps problems) condition(generation int64) metav1.Condition {
	if len(ps) == 0 {
		return metav1.Condition{
			Type: conditionReady, Status: metav1.ConditionTrue, Reason: reasonAssigned, ObservedGeneration: generation,
			Message: "All addresses are allocated and have their nodes.",
		}
	}
	var messages []string
	for _, p := range ps {
		messages = append(messages, p.message)
	}
	return metav1.Condition{
		Type: conditionReady, Status: metav1.ConditionFalse, Reason: ps[0].reason, ObservedGeneration: generation, Message: strings.Join(messages, ". "),
	}
}

// egressPass holds what the gateways share during one pass.
type egressPass struct {
	assigner *egressAssigner
	view     *view
	cluster  *egressCluster
	claimed  []netip.Prefix // addresses of nodes and those that gateways have or request; never chosen automatically
	// preferred and holds count for each node the addresses for which it is the first holder, and any holder.
	preferred, holds map[string]int
	draining         map[string]bool

	services []netip.Prefix // see serviceRanges
	listed   bool
	missing  bool // a gateway lacks an address
}

func newEgressPass(a *egressAssigner, v *view, c *egressCluster, gateways []*api.EgressGateway) *egressPass {
	p := &egressPass{assigner: a, view: v, cluster: c, preferred: map[string]int{}, holds: map[string]int{}, draining: map[string]bool{}}
	claim := func(addr netip.Addr) { p.claimed = append(p.claimed, netip.PrefixFrom(addr, addr.BitLen())) }
	for addr := range c.nodeAddrs {
		claim(addr)
	}
	for i := range c.nodes {
		p.draining[c.nodes[i].Name] = c.nodes[i].Drain
	}
	for _, g := range gateways {
		for _, addr := range claimedAddrs(g) {
			claim(addr)
		}
		for _, s := range g.Status.Addresses {
			p.count(s.Nodes, 1)
		}
	}
	return p
}

func (p *egressPass) count(holders []string, delta int) {
	for rank, node := range holders {
		p.holds[node] += delta
		if rank == 0 {
			p.preferred[node] += delta
		}
	}
}

// cost orders the candidates for a new holder: working nodes first, then those with the fewest addresses.
func (p *egressPass) cost(node string, rank int) int {
	const step = 1 << 10
	cost := p.holds[node]
	if rank == 0 { // the first holder carries the traffic
		cost += step * p.preferred[node]
	}
	if p.cluster.notReady[node] || p.draining[node] {
		cost += step * step
	}
	return cost
}

// reconcile brings the allocations and the status of one gateway up to date.
func (p *egressPass) reconcile(ctx context.Context, g *api.EgressGateway, held []holding) error {
	var found problems
	if err := egress.Validate(g); err != nil { // clients keep their addresses and nodes
		found.add(reasonInvalid, "%v", err)
		return p.publish(ctx, g, only(g.Status.Addresses, func(s api.Address) bool {
			return slices.ContainsFunc(held, func(h holding) bool { return h.addr.String() == s.Address })
		}), found)
	}
	keep, found, err := p.addresses(ctx, g, addrs(held))
	if err != nil {
		return err
	}
	p.missing = p.missing || len(found) > 0
	if len(keep) == 0 && len(found) == 0 {
		found.add(reasonScaledToZero, "spec.replicas is 0, so the traffic of clients is dropped")
	}
	if err := p.publish(ctx, g, p.place(g, keep, &found), found); err != nil {
		return err
	}
	return p.assigner.release(ctx, idOf(g), only(held, func(h holding) bool { return !slices.Contains(keep, h.addr) }))
}

// place selects the holders of each address.
//
// A holder that is not Ready is not replaced. If only its connection to the API server has failed, it still advertises
// the address, and a replacement would compete with it at the same rank.
func (p *egressPass) place(g *api.EgressGateway, addresses []netip.Addr, found *problems) []api.Address {
	if !p.cluster.enabled { // the holders stay while the feature is switched off
		found.add(reasonSupportDisabled, "egressIPSupport is Disabled; set it to %s or %s in the FelixConfiguration default", model.EgressPerNamespace, model.EgressPerNamespaceOrPod)
	}
	previous := map[string][]string{}
	for _, s := range g.Status.Addresses {
		previous[s.Address] = s.Nodes
	}
	var out []api.Address
	for _, addr := range addresses {
		before := previous[addr.String()]
		p.count(before, -1)
		holders := egress.HoldersByCost(g, addr, p.cluster.nodes, before, p.cost)
		p.count(holders, 1)
		out = append(out, api.Address{Address: addr.String(), Nodes: holders})

		eligible := fmt.Sprintf("match spec.template.spec and have an %s address", serviceaddr.Family(addr))
		switch want := egress.NodesPerAddress(g); {
		case len(holders) == 0:
			found.add(reasonNoNodes, "no nodes %s, so the traffic of clients is dropped; label a node or change the selection", eligible)
		case !slices.ContainsFunc(holders, func(n string) bool { return !p.cluster.notReady[n] }):
			found.add(reasonNodesNotReady, "no node of %s is Ready; repair, deselect or delete %s", addr, strings.Join(holders, ", "))
		case len(holders) < want:
			found.add(reasonTooFewNodes, "only %d of %d nodes %s; select more nodes or lower spec.nodesPerAddress", len(holders), want, eligible)
		}
	}
	return out
}

// publish writes the status if it differs, and records events for the changes.
func (p *egressPass) publish(ctx context.Context, g *api.EgressGateway, addresses []api.Address, found problems) error {
	a, ready := p.assigner, found.condition(g.Generation)
	conditions, changed, _ := controller.MergeConditions(g.Status.Conditions, []metav1.Condition{ready}, a.allocator.now())
	moved := !equality.Semantic.DeepEqual(addresses, g.Status.Addresses)
	clients := g.Status.ClientNamespaceSelector
	if _, err := selector.Parse(g.Spec.ClientNamespaceSelector); err == nil {
		clients = &g.Spec.ClientNamespaceSelector
	}
	if !changed && !moved && equality.Semantic.DeepEqual(clients, g.Status.ClientNamespaceSelector) {
		return nil
	}
	next := g.DeepCopy()
	next.Status = api.Status{Addresses: addresses, ClientNamespaceSelector: clients, Conditions: conditions}
	ctx, cancel := context.WithTimeout(ctx, kubeapi.RequestTimeout)
	defer cancel()
	if _, err := a.clients.EgressGateways(g.Namespace).UpdateStatus(ctx, next, metav1.UpdateOptions{}); err != nil {
		return fmt.Errorf("write the status: %w", err)
	}

	about := corev1.ObjectReference{
		APIVersion: api.SchemeGroupVersion.String(), Kind: api.Kind, Namespace: g.Namespace, Name: g.Name, UID: g.UID, ResourceVersion: g.ResourceVersion,
	}
	if moved {
		text := describe(addresses)
		a.log.Info("assigned egress addresses to nodes", "gateway", idOf(g).String(), "addresses", text)
		a.event(about, corev1.EventTypeNormal, "AddressesChanged", "Assign", text)
	}
	was := cmp.Or(meta.FindStatusCondition(g.Status.Conditions, conditionReady), &metav1.Condition{})
	if len(found) > 0 && was.Message != ready.Message {
		a.log.Warn("EgressGateway is not ready", "gateway", idOf(g).String(), "reason", ready.Message)
		a.event(about, corev1.EventTypeWarning, ready.Reason, "Assign", ready.Message)
	}
	if ignored := egress.Ignored(g); len(ignored) > 0 && was.ObservedGeneration != g.Generation {
		a.event(about, corev1.EventTypeWarning, "IgnoredFields", "Assign", "These fields have no effect, because there are no gateway pods: "+strings.Join(ignored, ", "))
	}
	return nil
}

// describe formats the addresses for an event.
func describe(addresses []api.Address) string {
	var parts []string
	for _, s := range addresses {
		parts = append(parts, s.Address+" on "+cmp.Or(strings.Join(s.Nodes, ", "), "no node"))
	}
	return cmp.Or(strings.Join(parts, "; "), "no addresses")
}
