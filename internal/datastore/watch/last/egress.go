package last

import (
	"bytes"
	"encoding/json"
	"errors"
	"io/fs"
	"log/slog"
	"maps"
	"net/netip"
	"os"
	"sync"

	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/rundir"
)

// egressLine is one line of egress-clients.json. The first line has all entries, and each further line has one update.
type egressLine struct {
	Form    int            `json:"form"`
	Node    string         `json:"node"`
	Pods    []storedPod    `json:"pods,omitempty"`
	Clients []storedClient `json:"clients,omitempty"`
}

type storedPod struct {
	Namespace string             `json:"namespace"`
	Name      string             `json:"name"`
	Deleted   bool               `json:"deleted,omitempty"`
	UID       string             `json:"uid,omitempty"`
	StaticUID string             `json:"staticUID,omitempty"`
	Rules     []model.EgressRule `json:"rules,omitempty"`
}

type storedClient struct {
	Source    netip.Prefix `json:"source"`
	Deleted   bool         `json:"deleted,omitempty"`
	Node      string       `json:"node,omitempty"`
	Addresses []netip.Addr `json:"addresses,omitempty"`
}

// EgressKeeper stores the egress updates, so that an agent that starts without the API server can steer and repair as
// its predecessor did (I4). An update is appended before it is published, so the file is never older than the kernel.
// No file exists while there are no entries.
type EgressKeeper struct {
	path, node string
	log        *slog.Logger
	publish    func(*model.EgressUpdate)

	mu       sync.Mutex // held while publishing
	pods     stored[model.PodName, model.EgressPod]
	clients  stored[netip.Prefix, model.EgressClient]
	last     model.EgressUpdate // without Pods and Clients
	recalled bool               // the previous agent's entries were published
	room     int                // entries that may be appended before the file is rewritten
	failing  bool
}

// stored has the entries of one kind.
type stored[K comparable, V any] struct {
	all       map[K]*V
	inherited map[K]*V // those of the previous agent that the datastore has not confirmed
}

// apply applies changes. With complete set, it also removes the inherited entries. It returns changes and these removals.
func (s *stored[K, V]) apply(changes map[K]*V, complete bool) map[K]*V {
	for key := range changes {
		delete(s.inherited, key)
	}
	if complete && len(s.inherited) > 0 {
		for key := range s.inherited {
			s.inherited[key] = nil
		}
		maps.Copy(s.inherited, changes)
		changes, s.inherited = s.inherited, nil
	}
	for key, value := range changes {
		s.set(key, value, value == nil)
	}
	return changes
}

func (s *stored[K, V]) set(key K, value *V, deleted bool) {
	if s.all == nil {
		s.all = map[K]*V{}
	}
	if s.all[key] = value; deleted {
		delete(s.all, key)
	}
}

// NewEgressKeeper reads the file at path, which must not survive a reboot.
func NewEgressKeeper(path, node string, log *slog.Logger, publish func(*model.EgressUpdate)) *EgressKeeper {
	k := &EgressKeeper{path: path, node: node, log: log, publish: publish}
	if err := k.load(); err != nil {
		k.pods.all, k.clients.all = nil, nil
		if !errors.Is(err, fs.ErrNotExist) {
			log.Warn("cannot read the saved egress clients", "error", err)
		}
	}
	k.pods.inherited, k.clients.inherited = maps.Clone(k.pods.all), maps.Clone(k.clients.all)
	return k
}

func (k *EgressKeeper) load() error {
	data, err := os.ReadFile(k.path)
	if err != nil {
		return err
	}
	// An incomplete last line is an update that was not published.
	for text := range bytes.Lines(data[:bytes.LastIndexByte(data, '\n')+1]) {
		var line egressLine
		if err := json.Unmarshal(text, &line); err != nil {
			return err
		}
		if line.Form != form || line.Node != k.node {
			return errors.New(k.path + " has another format version or belongs to another node")
		}
		for _, p := range line.Pods {
			k.pods.set(model.PodName{Namespace: p.Namespace, Name: p.Name}, &model.EgressPod{UID: p.UID, StaticUID: p.StaticUID, Rules: p.Rules}, p.Deleted)
		}
		for _, c := range line.Clients {
			k.clients.set(c.Source, &model.EgressClient{Node: c.Node, Addresses: c.Addresses}, c.Deleted)
		}
	}
	return nil
}

// Publish stores and publishes an update of the source.
func (k *EgressKeeper) Publish(u *model.EgressUpdate) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.last = *u
	k.last.Pods, k.last.Clients = nil, nil
	k.update(u, u.PodsKnown, u.ClientsKnown)
}

// Snapshot must be called before a snapshot is published. A saved snapshot brings the previous agent's entries with it,
// and a snapshot without egress addresses discards them.
func (k *EgressKeeper) Snapshot(snap *model.Snapshot) {
	k.mu.Lock()
	defer k.mu.Unlock()
	u := k.last
	switch {
	case len(k.pods.inherited)+len(k.clients.inherited) == 0:
	case !snap.Felix.Egress.Enabled():
		k.update(&u, true, true)
	case snap.Saved:
		u.Pods, u.Clients, k.recalled = maps.Clone(k.pods.inherited), maps.Clone(k.clients.inherited), true
		k.publish(&u)
	}
}

func (k *EgressKeeper) update(u *model.EgressUpdate, allPods, allClients bool) {
	pruned := *u
	pruned.Pods, pruned.Clients = k.pods.apply(u.Pods, allPods), k.clients.apply(u.Clients, allClients)
	err := k.save(&pruned)
	if err != nil {
		k.room = 0
		if err := errors.Join(err, os.RemoveAll(k.path)); !k.failing {
			k.log.Warn("cannot save the egress clients; after a restart the agent must wait for the datastore", "error", err)
		}
	}
	if k.failing = err != nil; k.recalled {
		u = &pruned
	}
	k.publish(u)
}

// save appends the changes. It rewrites the file when the appended entries outnumber the current ones (I8).
func (k *EgressKeeper) save(u *model.EgressUpdate) error {
	changes, total := len(u.Pods)+len(u.Clients), len(k.pods.all)+len(k.clients.all)
	switch k.room -= changes; {
	case changes == 0:
		return nil
	case total == 0:
		k.room = 0
		return os.RemoveAll(k.path)
	case k.room < 0:
		k.room = total + 100
		return writeJSON(rundir.Save, k.path, k.line(k.pods.all, k.clients.all))
	}
	f, err := os.OpenFile(k.path, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	return errors.Join(json.NewEncoder(f).Encode(k.line(u.Pods, u.Clients)), f.Close())
}

func (k *EgressKeeper) line(pods map[model.PodName]*model.EgressPod, clients map[netip.Prefix]*model.EgressClient) egressLine {
	out := egressLine{Form: form, Node: k.node}
	for name, p := range pods {
		x := storedPod{Namespace: name.Namespace, Name: name.Name, Deleted: p == nil}
		if p != nil {
			x.UID, x.StaticUID, x.Rules = p.UID, p.StaticUID, p.Rules
		}
		out.Pods = append(out.Pods, x)
	}
	for source, c := range clients {
		x := storedClient{Source: source, Deleted: c == nil}
		if c != nil {
			x.Node, x.Addresses = c.Node, c.Addresses
		}
		out.Clients = append(out.Clients, x)
	}
	return out
}
