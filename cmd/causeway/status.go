package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/causeway-net/causeway/bgp/gobgp"
	"github.com/causeway-net/causeway/felix/overlay"
	"github.com/causeway-net/causeway/felix/route"
	"github.com/causeway-net/causeway/felix/tunnel"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/status"
)

// status gathers what the parts say of themselves.
func (a *agent) status() status.Status {
	st := a.glance(a.bgp.Status(), a.warnings())
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	st.Encapsulation.Dropped, st.Encapsulation.Strangers = a.filter.Guard.Dropped(ctx)
	for _, t := range a.tables.Tables() {
		st.KernelTables = append(st.KernelTables, status.KernelTable{Name: t.Name, Entries: t.Entries, Limit: t.Limit, Full: t.Full})
	}
	return st
}

// glance is status without what takes a while to find out.
func (a *agent) glance(speaker gobgp.Status, warnings []string) status.Status {
	snap, wanted := a.snapshot(), a.intent.Status()
	st := status.Status{
		Node: a.o.nodeName, Version: version, Started: a.started, Now: time.Now(), MTU: a.podMTU(), Snapshot: snap.Revision,
		Problems: problems(snap.Problems, wanted.Problems, a.ipam.Problems(), a.policy.Problems()), Endpoints: a.ipam.Endpoints(), Adverts: wanted.Adverts,
		AddressChanges: a.links.AddressChanges(), Warnings: warnings, Source: status.Source{Datastore: a.o.datastore},
	}
	if err := a.data.trouble(); err != nil {
		st.Source.Error = err.Error()
	}
	st.ServiceRoutes = a.services.Status().Routes
	if a.node != nil {
		network := a.node.Status()
		st.Network = &network
	}
	if err := a.healthy(); err != nil {
		st.NotReady = err.Error()
	} else {
		st.Ready = true
	}
	for _, p := range snap.Pools {
		st.Pools = append(st.Pools, status.Pool{Name: p.Name, CIDR: p.CIDR, Disabled: p.Disabled})
	}
	for _, b := range snap.Blocks {
		if b.Node == a.o.nodeName {
			st.Blocks = append(st.Blocks, b.CIDR)
		}
	}
	st.Speaker, st.Peers = speakerStatus(speaker)
	a.pathStatus(st.Peers)
	st.Problems = append(st.Problems, refusedPeers(speaker)...)
	st.Drain = a.drainStatus(speaker)
	st.Routes = routeStatus(a.routes.Status())
	st.Encapsulation = encapStatus(a.overlay.Status(), a.tunnels.Status())
	st.Policy = a.policyStatus()
	return st
}

func speakerStatus(s gobgp.Status) (status.Speaker, []status.Peer) {
	peers := make([]status.Peer, 0, len(s.Peers))
	for _, p := range s.Peers {
		out := status.Peer{
			Address: p.Addr, ASN: p.ASN, Resource: p.Resource, Pod: p.Workload, State: p.State, Since: p.Since,
			Received: p.Received, Accepted: p.Accepted, Advertised: p.Advertised, Error: cmp.Or(p.LastError, p.Why),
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

// refusedPeers are the sessions that the speaker does not take as they are configured.
func refusedPeers(s gobgp.Status) []model.Problem {
	var out []model.Problem
	for _, p := range s.Peers {
		o := model.Object{Kind: "BGPPeer", Name: p.Resource}
		if p.Mesh {
			o = model.Object{Kind: "Node", Name: p.Node}
		}
		if p.LastError != "" {
			out = append(out, model.Problem{Object: o, Message: fmt.Sprintf("no session with %s, and it is tried again: %s", p.Addr, p.LastError)})
		}
	}
	return out
}

func routeStatus(s route.Status) status.Routes {
	out := status.Routes{ByOwner: map[string]int{}, Stale: s.Stale, Pending: s.Pending, LeftOutCount: s.LeftOutCount, ConflictCount: s.ConflictCount, ErrorCount: s.FailureCount}
	for _, o := range s.Owners {
		out.ByOwner[o.Name] = o.Installed
	}
	for _, u := range s.Unresolved {
		nexthop := u.Device
		if u.Addr.IsValid() {
			nexthop = u.Addr.String()
		}
		out.Unresolved = append(out.Unresolved, fmt.Sprintf("%s, wanted by %d routes", nexthop, u.Candidates))
	}
	for _, c := range s.Conflicts {
		out.Conflicts = append(out.Conflicts, fmt.Sprintf("%s metric %d: %s", c.Prefix, c.Metric, c.Foreign))
	}
	for _, l := range s.LeftOut {
		out.LeftOut = append(out.LeftOut, l.String())
	}
	for _, f := range s.Failures {
		out.Errors = append(out.Errors, fmt.Sprintf("%s: %s (%d tries)", f.Prefix, f.Error, f.Tries))
	}
	return out
}

// encapStatus joins what decides about tunnels with what stands in the kernel.
func encapStatus(o overlay.Status, devices []tunnel.Status) status.Encapsulation {
	out := status.Encapsulation{Routes: o.Routes, Waiting: o.Waiting, Error: o.Error}
	for _, t := range o.Tunnels {
		st := status.Tunnel{Device: t.Device, Wanted: t.Wanted, Up: t.There, Address: t.Addr, Held: t.Held}
		if i := slices.IndexFunc(devices, func(d tunnel.Status) bool { return d.Device == t.Device }); i >= 0 {
			d := devices[i]
			st.MTU, st.Peers, st.PeersWanted, st.Errors, st.ErrorCount = d.MTU, d.Peers, d.PeersWanted, d.Errors, d.ErrorCount
		}
		out.Tunnels = append(out.Tunnels, st)
	}
	return out
}
