package controlplane

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/causeway-net/causeway/bgp/gobgp"
	"github.com/causeway-net/causeway/internal/drain"
	"github.com/causeway-net/causeway/internal/fault"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/task"
	"github.com/causeway-net/causeway/internal/status"
)

// AddStatus fills the fields of the speaker, peers, advertised prefixes and drain.
func (c *ControlPlane) AddStatus(st *status.Status, detailed bool) {
	read := c.speaker.Glance
	if detailed {
		read = c.speaker.Status
		st.HostAddresses = c.hostAddressStatus()
	}
	speaker, plan := read(), c.plan.status()
	st.AddProblems(plan.problems)
	st.Problems = append(st.Problems, rejectedPeers(speaker)...)
	st.AddFaults(slices.Concat(plan.warnings, sessionWarnings(speaker, time.Now())))
	services := c.services.Status()
	st.Adverts, st.ServiceRoutes = plan.adverts, max(0, services.Routes-len(plan.withheld))
	st.WeightedRoutes, st.SelectedRoutes = services.Weighted, services.Selected
	st.AddProblems(c.services.Problems())
	st.Speaker, st.Peers = speakerStatus(speaker)
	c.addBFDStatus(st.Peers)
	if reasons, since := c.cfg.Drain.Reasons(); len(reasons) > 0 {
		st.Drain = &status.Drain{Since: since, Done: !speaker.Marked.IsZero() && time.Since(speaker.Marked) >= drain.ConvergenceDelay}
		for _, r := range reasons {
			st.Drain.By = append(st.Drain.By, string(r))
		}
	}
}

// Faults returns the faults of Service advertisement and of BFD, and the families that no session carries.
func (c *ControlPlane) Faults() (out fault.List) {
	if time.Since(c.started) > addressesTimeout {
		out.Add(faultUncarried, fault.ThisNode, c.plan.uncarried()...)
	}
	services := c.services.Status()
	out = append(out, services.Faults...)
	out.AddErr(faultBFD, "", c.watchdog.Err())
	out.AddErr(faultGateways, "", c.gateways.Err())
	out = append(out, c.hostAddressWarnings()...)
	if !c.plan.reachesRouter() && services.Selected > 0 {
		out.Add(faultNoRouter, fault.ThisNode, "advertise-from selects this node, but it has no session with a router, and other nodes re-advertise those routes "+
			"only with an unchanged next hop; add a BGPPeer for this node, or select other nodes")
	}
	if c.watchdog.NoRealtime() {
		out.Add(faultNoRealtime, fault.ThisNode, "`causeway bfd` has no real-time priority, so BFD sessions may go down while all CPUs are busy; its log has the cause")
	}
	return out
}

// Probes returns the liveness probes.
func (c *ControlPlane) Probes() []task.Probe {
	return []task.Probe{task.Responds("bgp", c.speaker.Glance)}
}

// AdvertisedServices returns the names of the Services of each advertised prefix.
func (c *ControlPlane) AdvertisedServices() map[netip.Prefix]string {
	out := map[netip.Prefix]string{}
	for p, ids := range c.services.Announced() {
		out[p] = status.ServiceNames(ids)
	}
	for _, p := range c.plan.status().withheld {
		delete(out, p)
	}
	return out
}

// Reachable returns why the network has no route to this node's pods, or nil. It is BGP's input to the Node condition
// NetworkUnavailable.
func (c *ControlPlane) Reachable() error {
	speaker, plan := c.speaker.Glance(), c.plan.status()
	if len(speaker.Peers) == 0 && len(plan.awaited) > 0 {
		return fmt.Errorf("no BGP session is established: no router was found on %s yet", strings.Join(plan.awaited, ", "))
	}
	return reachable(speaker, plan.synced, c.snapshot().BGP.Locked)
}

// reachable implements Reachable. synced means that the speaker has been in sync once since the agent started; learned
// routes then survive a speaker restart. locked are the BGPPeers whose password is missing.
//
// A node without peers is reachable, and pods that are peers do not count. A node with only mesh peers is reachable
// after the sync timeout even without a session: the other nodes may all be down, and pods must then start here.
func reachable(st gobgp.Status, synced bool, locked []string) error {
	if !st.Wanted {
		return errors.New("BGP is not configured: the datastore has no address of this node")
	}
	st.Peers = slices.DeleteFunc(slices.Clone(st.Peers), func(p gobgp.PeerStatus) bool { return p.Workload != "" })
	if len(st.Peers) == 0 && len(locked) == 0 {
		return nil
	}
	var down []string
	configured, established := len(locked) > 0, 0
	for _, p := range st.Peers {
		if p.State == "Established" {
			established++
			continue
		}
		configured = configured || !p.Mesh
		down = append(down, p.Addr.String())
	}
	for _, name := range locked {
		down = append(down, "BGPPeer "+name+", whose password is missing (causewayctl problems)")
	}
	switch {
	case !synced && len(st.Peers) > 0:
		return fmt.Errorf("BGP is not in sync with its peers yet: %d of %d sessions are established", established, len(st.Peers))
	case established == 0 && configured:
		return fmt.Errorf("no BGP session is established; peers: %s", strings.Join(down[:min(len(down), 5)], ", "))
	}
	return nil
}

func speakerStatus(s gobgp.Status) (status.Speaker, []status.Peer) {
	peers := make([]status.Peer, 0, len(s.Peers))
	for _, p := range s.Peers {
		out := status.Peer{
			Address: p.Addr, ASN: p.ASN, Resource: p.Resource, Pod: p.Workload, State: p.State, Since: p.Since,
			Received: p.Received, Accepted: p.Accepted, Advertised: p.Advertised, Error: cmp.Or(p.LastError, p.Why),
			CountedAt: p.CountedAt,
		}
		if p.Mesh {
			out.Resource = status.Mesh
		}
		if !p.HeldBack.IsZero() {
			out.HeldBack = &status.HeldBack{Until: p.HeldBack, Reason: p.HeldReason}
		}
		peers = append(peers, out)
	}
	return status.Speaker{
		PID: s.PID, Restarts: s.Restarts, Synced: s.Synced, LastDeath: s.LastDeath, Error: s.Error,
		RouterID: s.RouterID, Since: s.Since, Changed: s.Changed,
	}, peers
}

// rejectedPeers returns a problem for each peer whose configuration the speaker rejects.
func rejectedPeers(s gobgp.Status) []model.Problem {
	var out []model.Problem
	for _, p := range s.Peers {
		o := model.Object{Kind: "BGPPeer", Name: p.Resource}
		if p.Mesh {
			o = model.Object{Kind: "Node", Name: p.Node}
		}
		if p.LastError != "" {
			out = append(out, model.Problem{Object: o, Message: fmt.Sprintf("no session with %s, retrying: %s", p.Addr, p.LastError)})
		}
	}
	return out
}
