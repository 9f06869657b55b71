package supervisor

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"reflect"
	"slices"
	"time"

	"github.com/causeway-net/causeway/felix"
	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/rundir"
	"github.com/causeway-net/causeway/ipam"
	ipamkube "github.com/causeway-net/causeway/ipam/kube"
)

const (
	// lasting is how long a disagreement must last to be reported. Each ADD and DEL causes short ones.
	lasting = 30 * time.Second
	// auditInterval is the time between two reads of the kernel. The blocks are read only after a change of the links,
	// or every rereadInterval while there is a disagreement.
	auditInterval  = 10 * time.Second
	rereadInterval = 30 * time.Second
	// hurriedInterval replaces both while a takeover may be waiting for the result.
	hurriedInterval = time.Second
)

// auditResult is the state of a node that Calico runs.
type auditResult struct {
	pods            int
	problems, notes []string
	pending         string       // why there is no verdict yet
	sessions        []netip.Addr // the BGP peers that are connected
}

// auditor is the memory between two audits.
type auditor struct {
	at, readAt time.Time
	links      []link // at the time of inv
	inv        inventory
	seen       map[string]time.Time // each current disagreement, and its start
	// initial is the time of the first comparison. Its disagreements may be old, so they delay the verdict.
	initial time.Time
}

// age returns the disagreements that have lasted.
func (a *auditor) age(found []string, now time.Time) (old []string) {
	if a.initial.IsZero() {
		a.initial = now
	}
	seen := make(map[string]time.Time, len(found))
	for _, text := range found {
		since, ok := a.seen[text]
		if !ok {
			since = now
		}
		if seen[text] = since; now.Sub(since) >= lasting {
			old = append(old, text)
		}
	}
	a.seen = seen
	return old
}

func podLinks() ([]link, error) {
	links, err := felix.CalicoLinks()
	out := make([]link, len(links))
	for i, l := range links {
		out[i] = link{l.Name, l.MTU, l.Addresses}
	}
	return out, err
}

func (h *host) audit(ctx context.Context, r record, v view) auditResult {
	h.mu.Lock()
	result := h.lastAudit
	h.mu.Unlock()
	a := &h.auditor
	if a.at.Before(r.Since) && r.Step == standby { // the node was reverted
		*a = auditor{}
	}
	hurried := r.Step != standby || result.pending != ""
	if since := time.Since(a.at); since < hurriedInterval || since < auditInterval && !hurried {
		return result
	}
	result, endpoints := h.compare(ctx, r, v, hurried)
	a.at = time.Now()
	h.mu.Lock()
	defer h.mu.Unlock()
	h.lastAudit, h.lastLinked = result, endpoints
	return result
}

func (h *host) compare(ctx context.Context, r record, v view, hurried bool) (result auditResult, endpoints []model.Endpoint) {
	a, snap := &h.auditor, h.snap.Load()
	switch {
	case v.stateErr != nil:
		return auditResult{problems: []string{v.stateErr.Error()}, pending: "reading the ConfigMap"}, nil
	case r.State == nil:
		return auditResult{pending: fmt.Sprintf("reading the ConfigMap %s/%s, which `kubectl causeway takeover start` creates", h.Namespace, takeover.ConfigMap)}, nil
	case snap == nil || snap.Node(h.Node) == nil || !v.podsKnown:
		return auditResult{pending: "reading Calico's objects; `kubectl causeway status` shows the errors"}, nil
	}
	links, err := podLinks()
	if err == nil && (a.readAt.IsZero() || !reflect.DeepEqual(links, a.links) || len(a.seen) > 0 && (hurried || time.Since(a.readAt) >= rereadInterval)) {
		var inv inventory
		if inv, err = h.readInventory(ctx, r.State, snap, links, v); err == nil {
			a.inv, a.links, a.readAt = inv, links, time.Now()
		}
	}
	a.inv.Pods = v.pods
	m := match(h.Node, r.State.Calico, snap, links, a.inv)
	if err != nil {
		m.problems, m.notes = []string{err.Error()}, nil
	}
	result.problems = append(result.problems, addressChanges(h.Autodetection, snap.Node(h.Node))...)
	if err := felix.CheckEncryption(snap, h.Node); err != nil {
		m.problemf("%v", err)
	}
	if err := h.cniOf(r).Check(); err != nil {
		result.problems = append(result.problems, err.Error())
	}
	if !v.calicoPod(r.State.Calico).active() {
		m.problemf("the DaemonSet %s has no pod on this node; check its node selector and affinity", r.State.Calico.DaemonSet)
	}
	old := a.age(slices.Concat(m.problems, m.notes), time.Now())
	for _, text := range m.problems {
		if slices.Contains(old, text) {
			result.problems = append(result.problems, text)
		} else if a.seen[text].Equal(a.initial) {
			result.pending = "checking whether a disagreement lasts: " + text
		}
	}
	// While the node moves, no program would add the route of an arriving machine.
	result.pending = cmp.Or(m.migration, result.pending)
	result.notes = slices.DeleteFunc(m.notes, func(text string) bool { return !slices.Contains(old, text) })
	result.pods, result.sessions = len(m.Endpoints), h.sessions(r.State.Calico)
	return result, m.Endpoints
}

// sessions returns the remote addresses of the host's BGP connections.
func (h *host) sessions(c takeover.Calico) (peers []netip.Addr) {
	if c.NoBGP {
		return nil
	}
	connections, _ := sockets(tcpEstablished) // without them the health check requires no particular session
	port := h.bgpPort()
	for _, s := range connections {
		if s.local.Port() == port || s.remote.Port() == port || s.remote.Port() == 179 {
			peers = append(peers, s.remote.Addr())
		}
	}
	slices.SortFunc(peers, netip.Addr.Compare)
	return slices.Compact(peers)
}

// readBlocks reads this node's blocks and those that contain its addresses.
func (h *host) readBlocks(ctx context.Context, state *takeover.State, snap *model.Snapshot, links []link, v view) (inventory, error) {
	ctx, cancel := context.WithTimeout(ctx, apiTimeout)
	defer cancel()
	clients, err := h.clients(state)
	if err != nil {
		return inventory{}, err
	}
	store, err := ipamkube.New(ipamkube.Config{Clients: clients, Log: h.Log}) // without Node it repairs nothing
	if err != nil {
		return inventory{}, err
	}
	inv := inventory{Pods: v.pods}
	for _, cidr := range blocksToRead(h.Node, snap, links, v.pods) {
		b, err := store.Get(ctx, cidr)
		if errors.Is(err, ipam.ErrNotFound) {
			continue
		}
		if err != nil {
			return inventory{}, fmt.Errorf("cannot read the IPAMBlock %s: %w", cidr, err)
		}
		inv.Allocations = append(inv.Allocations, allocationsOf(b, h.Node)...)
	}
	return inv, nil
}

// allocationsOf returns a node's allocations in a block.
func allocationsOf(b *ipam.Block, node string) (out []allocation) {
	for i, s := range b.Slots {
		attrs := s.HolderOn(node)
		if attrs == nil {
			attrs = s.Attrs
		}
		if s.Handle == "" || cmp.Or(attrs[ipam.AttrNode], b.Node()) != node {
			continue
		}
		out = append(out, allocation{
			Addr: b.Addr(i), Block: b.CIDR, Handle: s.Handle, Launcher: launcherOf(s, node),
			Namespace: attrs[ipam.AttrNamespace], Pod: attrs[ipam.AttrPod], Timestamp: attrs[ipam.AttrTimestamp],
		})
	}
	return out
}

// readInventory reads this node's allocations, and saves them.
func (h *host) readInventory(ctx context.Context, state *takeover.State, snap *model.Snapshot, links []link, v view) (inv inventory, err error) {
	if !v.podsKnown {
		v.pods = h.savedInventory(v).Pods
	}
	if state.Calico.UsesPodCIDR() {
		inv, err = h.readReservations(state.Calico, snap, links, v)
	} else {
		inv, err = h.readBlocks(ctx, state, snap, links, v)
	}
	if err != nil {
		return inventory{}, err
	}
	data, err := json.Marshal(inv)
	if err == nil {
		err = rundir.Save(h.RunDir.Path(inventoryFile), data)
	}
	if err != nil {
		h.Log.Warn("cannot save the list of pods; a takeover will need the API server", "error", err)
	}
	return inv, nil
}

func blocksToRead(node string, snap *model.Snapshot, links []link, pods []pod) (out []netip.Prefix) {
	for i := range snap.Blocks {
		if snap.Blocks[i].Node == node {
			out = append(out, snap.Blocks[i].CIDR)
		}
	}
	var addrs []netip.Addr
	for _, l := range links {
		addrs = append(addrs, l.addresses...)
	}
	// A migration's target has no route. The annotation precedes the status, and has one address of each family.
	for _, p := range pods {
		addrs = append(addrs, p.Addresses...)
		addrs = append(addrs, p.Annotated[:min(len(p.Annotated), 2)]...)
	}
	tunnels := tunnelAddresses(snap.Node(node))
	for _, addr := range append(addrs, tunnels[:]...) {
		if slices.ContainsFunc(out, func(p netip.Prefix) bool { return p.Contains(addr) }) {
			continue
		}
		if block := blockOf(snap, addr); block.IsValid() {
			out = append(out, block)
		}
	}
	return out
}

// savedInventory returns the last inventory, with the watched pods if they are known.
func (h *host) savedInventory(v view) (inv inventory) {
	if data, err := os.ReadFile(h.RunDir.Path(inventoryFile)); err == nil && json.Unmarshal(data, &inv) != nil {
		inv = inventory{}
	}
	if v.podsKnown {
		inv.Pods = v.pods
	}
	return inv
}
