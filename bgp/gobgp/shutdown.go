package gobgp

import (
	"context"
	"time"

	api "github.com/osrg/gobgp/v3/api"

	"github.com/causeway-net/causeway/bgp"
)

// Graceful shutdown (RFC 8326, section 4) takes a node out of the fabric without packet loss:
//
//  1. All advertised routes, originated or re-advertised, get the community GRACEFUL_SHUTDOWN, and the lowest
//     LOCAL_PREF towards iBGP peers. Peers switch to another path if they have one.
//  2. When the traffic has moved, the node withdraws its own prefixes.
//  3. A Cease NOTIFICATION closes the sessions, and the peers drop the remaining routes.
//
// The node keeps forwarding packets throughout.
//
// The export policy sets the community and LOCAL_PREF; the paths in the Loc-RIB do not change. Otherwise a local path
// would lose against another node's path to the same prefix, and this node would advertise that path instead.
//
// A NOTIFICATION prevents graceful restart at the peer (RFC 4724, section 4), unless both sides have set the N bit
// (RFC 8538, section 4). The speaker does not set it. GoBGP v3 sends "Peer De-configured" to each peer in StopBgp
// (pkg/server/server.go).

// gracefulShutdown is the community GRACEFUL_SHUTDOWN (RFC 8326).
const gracefulShutdown = bgp.GracefulShutdown

// shutdownLocalPref is the LOCAL_PREF of routes that are about to be withdrawn. RFC 8326 recommends 0, but GoBGP v3's
// policies treat 0 as "do not change" (internal/pkg/table/policy.go, NewLocalPrefAction). The difference matters only
// between two paths that are both being shut down.
const shutdownLocalPref = 1

// shutdownExportStatement returns the export statement that adds GRACEFUL_SHUTDOWN to all routes and lowers their
// LOCAL_PREF. For eBGP peers, GoBGP removes LOCAL_PREF after the policy (server.go, postFilterpath).
func shutdownExportStatement(policy string) *api.Statement {
	return &api.Statement{Name: policy + "-graceful-shutdown", Actions: &api.Actions{
		Community: &api.CommunityAction{Type: api.CommunityAction_ADD, Communities: []string{gracefulShutdown}},
		LocalPref: &api.LocalPrefAction{Value: shutdownLocalPref},
	}}
}

// shutdownImportStatement returns the import statement that lowers the LOCAL_PREF of eBGP routes with the community
// GRACEFUL_SHUTDOWN (RFC 8326, section 4), and its defined set.
func shutdownImportStatement(policy string) (*api.DefinedSet, *api.Statement) {
	name := policy + "-graceful-shutdown"
	return &api.DefinedSet{DefinedType: api.DefinedType_COMMUNITY, Name: name, List: []string{gracefulShutdown}},
		&api.Statement{
			Name: name,
			Conditions: &api.Conditions{
				CommunitySet: &api.MatchSet{Type: api.MatchSet_ANY, Name: name},
				RouteType:    api.Conditions_ROUTE_TYPE_EXTERNAL,
			},
			Actions: &api.Actions{LocalPref: &api.LocalPrefAction{Value: shutdownLocalPref}},
		}
}

// shutdownStage is the progress of Leave.
type shutdownStage uint8

const (
	shutdownNone      shutdownStage = iota
	shutdownMarked                  // all advertised routes have GRACEFUL_SHUTDOWN
	shutdownWithdrawn               // the node's own routes are withdrawn
	shutdownCease                   // the speaker sends a Cease when it stops
)

// applyTo returns the desired state as modified for this stage. It does not change want.
func (f shutdownStage) applyTo(want *bgp.Speaker) *bgp.Speaker {
	if f == shutdownNone || want == nil {
		return want
	}
	s := *want
	s.GracefulShutdown = true
	s.DemoteEgress()
	if f >= shutdownWithdrawn {
		s.Adverts = nil
	}
	return &s
}

// recordShutdownProgress records since when the advertised routes have GRACEFUL_SHUTDOWN, and whether the node's own
// routes are all withdrawn. Leave waits for both.
func (l *life) recordShutdownProgress(want *bgp.Speaker, now time.Time) {
	l.mu.Lock()
	was := l.marked
	switch marked := l.policy.generation > 0 && l.policy.classes.shutdown; {
	case !marked:
		l.marked = time.Time{}
	case was.IsZero():
		l.marked = now
	}
	changed := l.marked != was
	l.silent = len(want.Adverts) == 0 && len(l.adverts) == 0
	l.mu.Unlock()
	if changed {
		l.r.changed()
	}
}

// withdrawTime is how long withdrawals get to propagate before the sessions close and the host possibly powers off.
const withdrawTime = time.Second

// Leave performs a graceful shutdown (RFC 8326) while Run is running. It adds GRACEFUL_SHUTDOWN to all advertised
// routes, and withdraws the node's own routes once they have had the community for settle. After Leave, cancelling
// Run's context stops the speaker with a Cease NOTIFICATION. Leave returns when Run can be cancelled, or when ctx is
// done.
func (r *Reconciler) Leave(ctx context.Context, settle time.Duration) {
	r.log.Info("graceful shutdown: advertising routes with GRACEFUL_SHUTDOWN, then withdrawing them", "settle", settle)
	r.setShutdownStage(shutdownMarked)
	marked := time.Time{}
	if r.await(ctx, func(l *life) bool { marked = l.marked; return !marked.IsZero() }) {
		pause(ctx, time.Until(marked.Add(settle)))
	}
	r.setShutdownStage(shutdownWithdrawn)
	if r.await(ctx, func(l *life) bool { return l.silent }) {
		pause(ctx, withdrawTime)
	}
	r.setShutdownStage(shutdownCease)
}

func (r *Reconciler) setShutdownStage(f shutdownStage) {
	r.mu.Lock()
	r.shutdown = f
	l := r.life
	r.mu.Unlock()
	if l != nil {
		l.loop.Poke()
	}
}

// await polls until done returns true for the running speaker; done is called with l.mu held. await returns false if
// ctx is done or no session is established, because then there is no peer to wait for.
func (r *Reconciler) await(ctx context.Context, done func(*life) bool) bool {
	for ctx.Err() == nil {
		r.mu.Lock()
		l := r.life
		r.mu.Unlock()
		if l == nil || !l.anySessionUp() {
			return false
		}
		l.mu.Lock()
		ok := done(l)
		l.mu.Unlock()
		if ok {
			return true
		}
		pause(ctx, 10*time.Millisecond)
	}
	return false
}

// anySessionUp reports whether at least one session is established.
func (l *life) anySessionUp() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range l.sessions {
		if s.up() {
			return true
		}
	}
	return false
}

func pause(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}
