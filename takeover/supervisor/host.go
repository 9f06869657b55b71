package supervisor

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/causeway-net/causeway/bgp/bfd/control"
	"github.com/causeway-net/causeway/cni-plugin/install"
	"github.com/causeway-net/causeway/cni-plugin/veth"
	"github.com/causeway-net/causeway/cni-plugin/wire"
	"github.com/causeway-net/causeway/felix"
	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/datastore/watch/last"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/rundir"
	"github.com/causeway-net/causeway/ipam"
	ipamkube "github.com/causeway-net/causeway/ipam/kube"
	"github.com/causeway-net/causeway/takeover/calicoapi"
	"github.com/causeway-net/causeway/takeover/mirror"
)

// Peers keep the routes of Calico's BIRD for 120 s. These two waits together stay well below that.
const (
	pluginTimeout    = 20 * time.Second // for Calico's running CNI plugins
	inventoryTimeout = 50 * time.Second // for the API server, if a link is unknown
)

// handBackTimeout limits one attempt to write or compare this node's IPAM objects.
const handBackTimeout = 15 * time.Second

// Entries of the run directory.
const (
	snapshotFile  = "snapshot.json" // written by internal/datastore/watch/source
	backupDir     = "endpoints"     // ipam.Config.BackupDir of the agent
	inventoryFile = "takeover-inventory.json"
)

// host implements node.
type host struct {
	Config
	own     *kubeapi.Clients // for Causeway's CRDs
	status  func() takeover.NodeStatus
	cni     install.Calico
	started time.Time

	hostLocalDir string // replaces hostlocal.DataDir in tests

	snap atomic.Pointer[model.Snapshot] // of the observer; nil until it has one

	mu         sync.Mutex // guards the fields below, which the observer also uses
	calico     *kubeapi.Clients
	calicoFor  *takeover.State
	lastAudit  auditResult
	lastLinked []model.Endpoint

	auditor auditor
	failed  map[step]failure
}

// failure is the last error of a step, and the time of the next attempt.
type failure struct {
	err     error
	retryAt time.Time
}

func newHost(cfg Config, own *kubeapi.Clients, status func() takeover.NodeStatus) *host {
	return &host{
		Config: cfg, own: own, status: status, started: time.Now(), failed: map[step]failure{},
		cni: install.Calico{ConfDir: cfg.ConfDir, BinDir: cfg.BinDir, Socket: cfg.RunDir.Path(rundir.CNISocket)},
	}
}

// clients returns clients for the objects that are in use at the state's stage.
func (h *host) clients(state *takeover.State) (*kubeapi.Clients, error) {
	if state.Stage == takeover.Finished {
		return h.own, nil
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.calicoFor != state {
		clients, err := calicoapi.Clients(h.API, state.Calico)
		if err != nil {
			return nil, err
		}
		h.calico, h.calicoFor = clients, state
	}
	return h.calico, nil
}

// snapshot returns the observer's snapshot, or else the saved one. Its Revision is 0 if there is neither.
func (h *host) snapshot() *model.Snapshot {
	if snap := h.snap.Load(); snap != nil {
		return snap
	}
	if snap, err := last.Load(h.RunDir.Path(snapshotFile), h.Node); err == nil {
		return snap
	}
	return &model.Snapshot{}
}

var errNoSnapshot = errors.New("Calico's objects were not read yet")

func (h *host) newAgent(r record) (Agent, error) {
	clients, err := h.clients(r.State)
	if err != nil {
		return nil, err
	}
	open := r.State.Stage != takeover.Finished
	if open {
		// Some hosts lose their CNI directories in a reboot.
		if err := h.cniOf(r).Divert(); err != nil {
			h.Log.Warn("cannot install the network configuration", "error", err)
		}
	}
	h.snap.Store(nil) // the agent keeps the saved snapshot current
	agent, err := h.NewAgent(AgentConfig{Clients: clients, Open: open, NoCNI: r.Step == handBack, Status: h.status})
	if err != nil {
		return nil, err
	}
	return multusAgent{agent, h.cni}, nil
}

// cniOf returns the host's CNI files with the settings of the takeover.
func (h *host) cniOf(r record) install.Calico {
	cni := h.cni
	cni.MultusFile = r.State.Calico.CNI.MultusFile
	return cni
}

// bgpPort returns the port on which BIRD listens.
func (h *host) bgpPort() uint16 {
	if snap := h.snap.Load(); snap != nil && snap.Node(h.Node) != nil {
		return cmp.Or(snap.Node(h.Node).ListenPort, 179)
	}
	return 179
}

func (h *host) listening(c takeover.Calico) (felix, bgp bool, err error) {
	return listeningOn(c, h.bgpPort())
}

// do limits the rate of attempts, because some run iptables-save or list objects.
func (h *host) do(ctx context.Context, s step, r record, v view) error {
	if f := h.failed[s]; time.Now().Before(f.retryAt) {
		return f.err
	}
	err, pause := h.perform(ctx, s, r, v), 200*time.Millisecond
	if s == handBack || s == writeJournal || s == adoptPods {
		pause = time.Second
	}
	if delete(h.failed, s); err != nil {
		h.failed[s] = failure{err, time.Now().Add(pause)}
	}
	return err
}

func (h *host) perform(ctx context.Context, s step, r record, v view) error {
	if s == divertCNI || s == waitForPlugins || s == adoptPods || s == adoptRoutes || s == handBack {
		// CNI requests wait for the agent, as during an upgrade.
		if err := wire.MarkReady(wire.ReadyFile(h.cni.Socket), time.Now()); err != nil {
			return err
		}
	}
	if r.State.Calico.UsesPodCIDR() {
		return h.performHostLocal(ctx, s, r, v)
	}
	return h.performCommon(ctx, s, r, v)
}

func (h *host) performCommon(ctx context.Context, s step, r record, v view) error {
	switch s {
	case divertCNI:
		return h.cniOf(r).Divert()
	case waitForPlugins:
		if h.cni.Running() {
			if time.Since(r.Since) < pluginTimeout {
				return errors.New("a CNI plugin of Calico is still running")
			}
			h.Log.Warn("a CNI plugin of Calico does not end; its pod may need a restart")
		}
	case adoptPods:
		return h.adoptPods(ctx, r, v)
	case adoptRoutes:
		return h.adoptRoutes(r)
	case startAgent:
		present, err := felix.CalicoRules()
		if err == nil && present {
			err = errors.New("Felix's rules are not removed yet")
		}
		return err
	case handBack:
		return h.mirrored(ctx)
	case stopAgent:
		h.endBFD(ctx)
	case returnRoutes:
		return felix.ReturnRoutes(h.kernel(r))
	case restoreCNI:
		return errors.Join(h.withLinks((*veth.Wirer).Disown), h.cniOf(r).Restore())
	case writeJournal:
		return h.writeJournal(ctx, r)
	case waitForFelix:
		return h.felixReady(ctx, r.State.Calico, v)
	case removeRules:
		return felix.RemoveRules(ctx, h.kernel(r))
	case removeJournal:
		keptFor, err := h.cni.EndRevert()
		if len(keptFor) > 0 {
			h.Log.Warn("a copy of Calico's network configuration stays in use, because only it has the chained plugins; see docs/reference/meshes.md", "file", install.TakeoverFile, "plugins", keptFor)
		}
		return errors.Join(err,
			h.withLinks(func(w *veth.Wirer) error { _, err := w.UnrouteGateway(); return err }),
			h.RunDir.Reset(control.DirName, rundir.AgentSocket, rundir.CNISocket, snapshotFile),
			ipam.RemoveJournal(h.StateDir))
	case finish:
		if err := h.cni.Retire(); err != nil { // no agent runs during this step
			h.Log.Warn("cannot remove Calico's CNI files", "error", err)
		}
	}
	return nil
}

func (h *host) withLinks(f func(*veth.Wirer) error) error {
	w, err := veth.New(h.ProcSys)
	if err != nil {
		return err
	}
	defer w.Close()
	return f(w)
}

func (h *host) kernel(r record) felix.HandoverConfig {
	cfg := felix.HandoverConfig{Log: h.Log, Node: h.Node, StateDir: h.StateDir, Calico: r.State.Calico}
	if snap := h.snapshot(); snap.Revision != 0 {
		cfg.Snapshot = snap
	}
	return cfg
}

// withJournal opens the journal while no agent runs.
func (h *host) withJournal(r record, links func() ([]model.Endpoint, error), f func(*ipam.Allocator) error) error {
	clients, err := h.clients(r.State)
	if err != nil {
		return err
	}
	store, err := ipamkube.New(ipamkube.Config{Clients: clients, Node: h.Node, Log: h.Log})
	if err != nil {
		return err
	}
	a, err := ipam.New(ipam.Config{
		Node: h.Node, Log: h.Log, Store: store, JournalDir: h.StateDir, BackupDir: h.RunDir.Path(backupDir), Links: links,
		LeakGrace: func() time.Duration { return 0 }, // allocations that the journal lacks may be in use by Calico
	})
	if err != nil {
		return err
	}
	return errors.Join(f(a), a.Close())
}

// adoptPods writes the running pods to the journal, and then marks their links. The agent closes a marked link that the
// journal lacks.
func (h *host) adoptPods(ctx context.Context, r record, v view) error {
	snap := h.snapshot()
	if snap.Revision == 0 {
		return errNoSnapshot
	}
	links, err := podLinks()
	if err != nil {
		return err
	}
	inv, readErr := h.readInventory(ctx, r.State, snap, links, v)
	if readErr != nil {
		inv = h.savedInventory(v)
	}
	m := match(h.Node, r.State.Calico, snap, links, inv)
	if readErr != nil && m.unidentified > 0 && time.Since(r.Since) < inventoryTimeout {
		return fmt.Errorf("%d links are not in the saved list of pods: %w", m.unidentified, readErr)
	}
	if readErr != nil {
		h.Log.Warn("adopting the pods from the saved list", "error", readErr)
	}
	for _, problem := range m.problems {
		h.Log.Warn("takeover disagreement", "problem", problem)
	}
	if err := h.withJournal(r, nil, func(a *ipam.Allocator) error { return a.Adopt(m.Adoption) }); err != nil {
		return err
	}
	h.Log.Info("pods adopted", "pods", len(m.Endpoints), "unidentified", m.unidentified)
	return h.withLinks(func(w *veth.Wirer) error {
		var errs []error
		for _, ep := range m.Endpoints {
			errs = append(errs, w.Adopt(veth.Spec{HostName: ep.HostInterface, Owner: veth.Owner{Network: ep.Network, Key: ep.Key}, Addresses: ep.Addresses}))
		}
		return errors.Join(errs...)
	})
}

func (h *host) adoptRoutes(r record) error {
	cfg := h.kernel(r)
	if cfg.Snapshot == nil {
		return errNoSnapshot
	}
	if err := felix.AdoptRoutes(cfg); err != nil {
		return err
	}
	// The speaker continues BIRD's graceful restart, unless the host has booted since Calico ran.
	links, err := felix.CalicoLinks()
	if err != nil {
		return err
	}
	if len(links) > 0 {
		h.RunDir.Inherit()
	} else if present, _ := felix.CalicoRules(); present {
		h.RunDir.Inherit()
	}
	return nil
}

// mirrored returns nil if the controller has written the objects from which Calico advertises blocks and frees addresses.
func (h *host) mirrored(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, handBackTimeout)
	defer cancel()
	pending, err := mirror.Pending(ctx, h.API, h.Node)
	if err == nil && len(pending) > 0 {
		return fmt.Errorf("Causeway's controller has not updated %d objects yet, such as %s", len(pending), pending[0])
	}
	return err
}

// writeJournal is Agent.HandBack for an agent that has stopped. Calico may have deleted pods since.
func (h *host) writeJournal(ctx context.Context, r record) error {
	ctx, cancel := context.WithTimeout(ctx, handBackTimeout)
	defer cancel()
	links := func() ([]model.Endpoint, error) { return felix.PodLinks(felix.RouteProtocol) }
	return h.withJournal(r, links, func(a *ipam.Allocator) error { return a.HandBack(ctx) })
}

// endBFD removes all BFD sessions, which sends AdminDown: the path has not failed (RFC 5882, section 3.2). It follows
// the end of the speaker, because some routers close BGP when the session is removed.
func (h *host) endBFD(ctx context.Context) {
	conn, err := new(net.Dialer).DialContext(ctx, "unix", h.RunDir.Path(control.DirName, control.SocketName))
	if err != nil {
		return // `causeway bfd` does not run
	}
	defer conn.Close()
	err = errors.Join(conn.SetDeadline(time.Now().Add(2*time.Second)), json.NewEncoder(conn).Encode(control.Request{Want: &[]control.Wanted{}}))
	if err == nil {
		err = json.NewDecoder(conn).Decode(new(control.Response))
	}
	if err != nil {
		h.Log.Warn("cannot end the BFD sessions", "error", err)
	}
}

// felixReady returns nil if Felix is in sync and filters the pods' packets.
func (h *host) felixReady(ctx context.Context, c takeover.Calico, v view) error {
	if c.HealthAddress != "" {
		if err := probeFelix(ctx, c.HealthAddress); err != nil {
			return err
		}
	} else if p := v.calicoPod(c); !p.active() || !p.Ready {
		return errors.New("the pod of calico-node is not ready")
	}
	links, err := podLinks()
	if err != nil {
		return err
	}
	// Felix has no chains for a link without a running pod.
	var names []string
	for _, l := range links {
		if !v.podsKnown || slices.ContainsFunc(v.pods, func(p pod) bool {
			return !p.Deleting && veth.PodHostName(p.Namespace, p.Name) == l.name && overlap(p.Addresses, l.addresses)
		}) {
			names = append(names, l.name)
		}
	}
	return felix.CalicoProgrammed(names)
}

func probeFelix(ctx context.Context, address string) error {
	code, _, err := getFelixHealth(ctx, address, "/readiness")
	if err != nil {
		return fmt.Errorf("Felix does not respond on %s yet", address)
	}
	if code >= http.StatusMultipleChoices {
		return errors.New("Felix is not ready yet")
	}
	return nil
}
