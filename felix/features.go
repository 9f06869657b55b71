package felix

import (
	"context"

	"github.com/causeway-net/causeway/felix/features"
	"github.com/causeway-net/causeway/felix/features/balancer"
	"github.com/causeway-net/causeway/felix/features/dscp"
	"github.com/causeway-net/causeway/felix/features/egress"
	"github.com/causeway-net/causeway/felix/features/limits"
	"github.com/causeway-net/causeway/felix/features/linkprobe"
	"github.com/causeway-net/causeway/felix/features/migration"
	"github.com/causeway-net/causeway/felix/features/migration/transfer"
	"github.com/causeway-net/causeway/felix/features/offload"
	"github.com/causeway-net/causeway/felix/features/peering"
	"github.com/causeway-net/causeway/felix/features/serviceguard"
	"github.com/causeway-net/causeway/felix/features/wireguard"
	"github.com/causeway-net/causeway/felix/policy/conntrack"
)

// feature is an entry of featureList.
type feature struct {
	// build may use the routes, the links, policy and the earlier features.
	build func(*Dataplane, features.Env) features.Feature
	// remove deletes the feature's objects without an agent. It is nil if they are only tables of package owned.
	remove func(context.Context, *features.Removal)
}

// featureList has all features, in the order in which they receive a snapshot. Cleanup uses the reverse order.
var featureList = []feature{
	{build: newMigrations},
	{build: newWireGuard, remove: wireguard.Remove},
	{build: newEgress, remove: egress.Remove},
	{build: newBalancer, remove: balancer.Remove},
	{build: newLimits, remove: limits.Remove},
	{build: newDSCP},
	{build: dnsPolicy},
	{build: newProber},
	{build: newServiceGuard},
	{build: newOffload},
	{build: newPeering},
}

// A feature is also a field of the Dataplane if it has an input that no interface of package features delivers.

func newMigrations(d *Dataplane, env features.Env) features.Feature {
	transfers := transfer.New(transfer.Config{Log: env.Log, Key: d.currentKey, Policy: d.policy, Names: d.names, Forbidden: d.policy.Marks().Forbidden})
	d.migrations = migration.New(migration.Config{Env: env, Holders: d.cfg.Holders, Machines: d.cfg.Machines, Transfers: transfers, Routes: d.agent})
	return d.migrations
}

func newWireGuard(d *Dataplane, env features.Env) features.Feature {
	d.wireguard = wireguard.New(wireguard.Config{Env: env, Agent: d.agent})
	return d.wireguard
}

func newEgress(d *Dataplane, env features.Env) features.Feature {
	d.egress = egress.New(egress.Config{Env: env, Agent: d.agent, HasPods: d.cfg.Datastore.HasPods()})
	return d.egress
}

func newBalancer(d *Dataplane, env features.Env) features.Feature {
	d.balancer = balancer.New(balancer.Config{Env: env, Policy: d.agent})
	return d.balancer
}

func newLimits(d *Dataplane, env features.Env) features.Feature { return limits.New(env, d.policy) }

func newDSCP(d *Dataplane, env features.Env) features.Feature { return dscp.New(env, d.policy) }

// dnsPolicy was built before policy, whose deltas pass through it.
func dnsPolicy(d *Dataplane, _ features.Env) features.Feature { return d.names }

func newProber(d *Dataplane, env features.Env) features.Feature {
	d.prober = linkprobe.New(linkprobe.Config{Env: env, Agent: d.agent})
	return d.prober
}

func newServiceGuard(d *Dataplane, env features.Env) features.Feature {
	return serviceguard.New(env, d.cfg.ServiceProxy)
}

func newOffload(d *Dataplane, env features.Env) features.Feature {
	d.offload = offload.New(offload.Config{
		Env: env, Mode: d.cfg.FlowOffload, Policy: d.policy, Forbidden: d.policy.Marks().Forbidden, Multipath: d.routes.MultipathLinks,
		Bypassed: func(b conntrack.Bypass) { d.to.Bypassed(b) },
	})
	return d.offload
}

func newPeering(d *Dataplane, env features.Env) features.Feature {
	d.peering = peering.New(env)
	return d.peering
}
