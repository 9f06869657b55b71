// Package node owns what the agent writes about its own Node object: the annotations that
// Calico names, of its addresses and its ends of tunnels, the condition NetworkUnavailable,
// and Kubernetes events on the Node and on its pods. It reads one object, the Node, and writes only what changed.
package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"sync"
	"time"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/resourceversion"
	"k8s.io/klog/v2"

	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/kernel/nodeaddr"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/reconcile"
	"github.com/causeway-net/causeway/internal/status"
)

// FieldManager names the agent in the managedFields of what it writes.
const FieldManager = "causeway-agent"

// Config is what New needs.
type Config struct {
	Clients *kubeapi.Clients // required
	Node    string           // required: name of the Node object
	Log     *slog.Logger     // required
	// Ready says why this node cannot carry pods' traffic, or nil. Required. It is called
	// about once in Every and must be quick.
	Ready func() error
	// Policy says what keeps policy from being enforced as it should be, or nil. Optional;
	// called as Ready is.
	Policy func() error
	// ShutsDown hears, with each version of the Node, whether its host shuts down (ShutsDown). Optional;
	// it must not block.
	ShutsDown func(bool)
	// Uninstalling is called like ShutsDown, with whether the Node has UninstallTaint. Optional.
	Uninstalling func(bool)
	// AutoHostEndpoints reports whether automatic HostEndpoints are enabled, and whether they have templates. Optional.
	AutoHostEndpoints func() (enabled, templates bool)
	// Subnet returns an address of this node with the length of its subnet, the zero
	// Prefix while that is not known yet, or an error when no link has it. Required.
	Subnet func(netip.Addr) (netip.Prefix, error)
	// IPv4 and IPv6 say where the address of each family comes from: from the Node's
	// InternalIPs (the zero value), or from SetAddresses, or that there is none.
	IPv4, IPv6 nodeaddr.Method
	// Restarted says that an agent ran here since the node booted: what the condition
	// says stays until Grace has passed. Otherwise the node is down until Ready says not.
	Restarted bool
	// AfterCalico keeps the address annotations that Calico wrote, and replaces the condition that calico-node sets when
	// it stops, if Restarted is set.
	AfterCalico bool
	Grace       time.Duration // how long a node may be down before the condition says so; default 60 s
	Every       time.Duration // default 1 s
}

// Reporter keeps the Node object up to date.
type Reporter struct {
	cfg      Config
	log      *slog.Logger
	events   *recorder
	health   health
	wake     chan struct{}     // buffered: there is something to look at
	versions chan *corev1.Node // has the last argument of SetNode

	grievance grievance // Run's

	interfacesRead time.Time // Run's

	mu     sync.Mutex   // guards what follows
	node   *corev1.Node // as last seen; nil before the first time, and while it is gone
	shown  string       // the resourceVersion that the watch showed last
	status status.Network
	found  [2]netip.Prefix                 // of IPv4 and IPv6, as SetAddresses was told
	ends   *[model.Tunnels]model.TunnelEnd // nil until SetTunnels

	wireGuard map[string]string // nil until PublishKeys

	egressPorts map[string]string // nil until PublishEgressPorts
}

// New makes a Reporter; nothing is sent yet.
func New(cfg Config) (*Reporter, error) {
	switch {
	case cfg.Clients == nil:
		return nil, errors.New("node: Config.Clients is nil")
	case cfg.Node == "":
		return nil, errors.New("node: Config.Node is empty: want the name of the Node object")
	case cfg.Log == nil:
		return nil, errors.New("node: Config.Log is nil")
	case cfg.Ready == nil || cfg.Subnet == nil:
		return nil, errors.New("node: Config.Ready and Config.Subnet are required")
	}
	if cfg.Grace == 0 {
		cfg.Grace = time.Minute
	}
	if cfg.Every == 0 {
		cfg.Every = time.Second
	}
	return &Reporter{
		cfg: cfg, log: cfg.Log.With("task", "node"), events: newRecorder(cfg.Clients.Core, cfg.Log), wake: make(chan struct{}, 1),
		versions: make(chan *corev1.Node, 1),
		health:   health{grace: cfg.Grace, restarted: cfg.Restarted, afterCalico: cfg.AfterCalico},
	}, nil
}

func (r *Reporter) String() string { return "node" }

// Status is what the Reporter did and could not do.
func (r *Reporter) Status() status.Network {
	r.mu.Lock()
	defer r.mu.Unlock()
	st := r.status
	st.EventsDropped = r.events.dropped()
	return st
}

// Run writes to the Node until ctx is cancelled. An API server that is away
// ends nothing.
func (r *Reporter) Run(ctx context.Context) error {
	ctx = klog.NewContext(ctx, logr.Discard()) // what fails is said here, and by the datastore's watch
	var watching sync.WaitGroup
	watching.Go(func() { r.follow(ctx) })
	watching.Go(func() { r.events.Run(ctx) })
	defer watching.Wait()

	tick := time.NewTicker(r.cfg.Every)
	defer tick.Stop()
	var (
		failures int // in a row
		retryAt  time.Time
		failing  string
		tried    string // the addresses at the last attempt
	)
	for {
		r.complain(time.Now())
		// Other nodes cannot reach a node that has moved until its annotations are written, so that ends a backoff.
		current := r.addressInputs()
		if now := time.Now(); !now.Before(retryAt) || current != tried {
			tried = current
			err := r.step(ctx, now)
			switch {
			case ctx.Err() != nil:
				return nil
			case err == nil:
				if failing != "" {
					r.log.Info("updating the Node succeeded again")
				}
				failures, failing = 0, ""
			default:
				failures++
				wait := reconcile.Backoff(failures, time.Second, 30*time.Second)
				retryAt = now.Add(wait)
				if failing != err.Error() {
					failing = err.Error()
					r.log.Error("cannot update the Node", "retry", wait, "error", err)
				}
			}
			r.mu.Lock()
			r.status.Error = failing
			r.mu.Unlock()
		}
		select {
		case <-ctx.Done():
			return nil
		case <-r.wake:
		case <-tick.C:
		}
	}
}

// poke asks for a look at the Node soon.
func (r *Reporter) poke() {
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

// slim keeps what this package reads of a Node.
func slim(n *corev1.Node) *corev1.Node {
	if n == nil {
		return nil
	}
	return &corev1.Node{
		ObjectMeta: metav1.ObjectMeta{Name: n.Name, UID: n.UID, ResourceVersion: n.ResourceVersion, Annotations: n.Annotations},
		Spec:       corev1.NodeSpec{Taints: n.Spec.Taints},
		Status: corev1.NodeStatus{
			Addresses: n.Status.Addresses, Conditions: n.Status.Conditions,
			NodeInfo: corev1.NodeSystemInfo{ContainerRuntimeVersion: n.Status.NodeInfo.ContainerRuntimeVersion},
		},
	}
}

// step compares the Node with what it should say, and writes the difference.
func (r *Reporter) step(ctx context.Context, now time.Time) error {
	why := r.cfg.Ready()
	r.mu.Lock()
	n := r.node
	r.status.Unavailable, r.status.NotReady = "", notReady(n)
	if why != nil {
		r.status.Unavailable = why.Error()
	}
	r.mu.Unlock()
	if n == nil {
		return nil // not registered yet, or the API server is away: the watch will tell
	}
	ctx, cancel := context.WithTimeout(ctx, kubeapi.RequestTimeout)
	defer cancel()
	return errors.Join(r.writeAnnotations(ctx, n), r.writeCondition(ctx, n, why, now), r.writeInterfaces(ctx, n, now))
}

func (r *Reporter) writeCondition(ctx context.Context, n *corev1.Node, why error, now time.Time) error {
	have := condition(n, corev1.NodeNetworkUnavailable)
	want, contested := r.health.decide(now, why, have)
	r.mu.Lock()
	r.status.Condition = "Unknown"
	if have != nil {
		r.status.Condition = string(have.Status)
	}
	r.mu.Unlock()
	if want == nil {
		return nil
	}
	if contested {
		r.log.Warn("another client changed the condition NetworkUnavailable; setting it again", "status", have.Status, "reason", have.Reason, "message", have.Message)
	}
	c := map[string]any{
		"type": corev1.NodeNetworkUnavailable, "status": want.status, "reason": want.reason, "message": want.message,
		"lastHeartbeatTime": metav1.NewTime(now),
	}
	if have == nil || have.Status != want.status {
		c["lastTransitionTime"] = metav1.NewTime(now)
	}
	patch, err := json.Marshal(map[string]any{"status": map[string]any{"conditions": []any{c}}})
	if err != nil {
		return err
	}
	written, err := r.cfg.Clients.Core.CoreV1().Nodes().Patch(ctx, n.Name, types.StrategicMergePatchType, patch, metav1.PatchOptions{FieldManager: FieldManager}, "status")
	if err != nil {
		return fmt.Errorf("Node %s: condition %s: %w", n.Name, corev1.NodeNetworkUnavailable, err)
	}
	r.health.wrote(now, contested)
	r.take(written)
	if have == nil || have.Status != want.status {
		r.log.Info("condition NetworkUnavailable", "status", want.status, "reason", want.reason, "message", want.message)
		kind := corev1.EventTypeNormal
		if want.status == corev1.ConditionTrue {
			kind = corev1.EventTypeWarning
		}
		r.NodeEvent(kind, want.reason, want.message)
	}
	return nil
}

// show notes a version of the Node from the watch; nil: the Node is gone. The versions that the
// watch shows only grow, so that one which is older than the last comes from an API server whose data was
// restored from a backup: what was written since is gone, and only that version counts.
func (r *Reporter) show(n *corev1.Node) {
	r.mu.Lock()
	if n != nil {
		if r.shown != "" && older(n.ResourceVersion, r.shown) {
			r.node = nil
		}
		r.shown = n.ResourceVersion
	}
	r.mu.Unlock()
	r.take(n)
}

// take notes a version of the Node, from the watch or as the answer to a write, unless it is
// older than what is known: the watch comes behind our own writes, and what it shows then must
// not be written again. Nil means that the Node is gone.
func (r *Reporter) take(n *corev1.Node) {
	n = slim(n)
	r.mu.Lock()
	defer r.mu.Unlock()
	if n != nil && r.node != nil && n.UID == r.node.UID && older(n.ResourceVersion, r.node.ResourceVersion) {
		return
	}
	r.node = n
}

// older compares resourceVersions; what is none is not older.
func older(a, b string) bool {
	c, err := resourceversion.CompareResourceVersion(a, b)
	return err == nil && c < 0
}
