// Package source is the front of the datastore's read side. It watches the Kubernetes API or a directory of manifests,
// and delivers snapshots, policy updates and Services to one subscriber.
package source

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"path/filepath"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/causeway-net/causeway/internal/datastore/announce"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/datastore/watch/file"
	"github.com/causeway-net/causeway/internal/datastore/watch/kube"
	"github.com/causeway-net/causeway/internal/datastore/watch/last"
	"github.com/causeway-net/causeway/internal/fault"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/rundir"
	"github.com/causeway-net/causeway/internal/process/task"
	"github.com/causeway-net/causeway/internal/status"
)

// Config describes a datastore. Either Clients or Dir is required, and so are the other fields.
type Config struct {
	Log             *slog.Logger
	Name            string // the value of --datastore, for messages
	Node            string
	SecretNamespace string
	RunDir          *rundir.Dir
	Clients         *kubeapi.Clients // the Kubernetes API
	Dir             string           // a directory of manifests
	Private         bool             // no other node reads Dir
	StateDir        string           // a directory that survives a reboot; optional
	// PodInterface returns the name of the host end of a pod's first link.
	PodInterface func(namespace, pod string) string
	// CalicoNodes is set while Calico runs some nodes. Subscriber.AnnotatedPod is then required.
	CalicoNodes bool
}

// Dataplane receives snapshots, policy updates and egress updates.
type Dataplane interface {
	Set(*model.Snapshot)
	SetPolicy(*watch.PolicyUpdate)
	SetEgress(*model.EgressUpdate)
	// ReferencesRead reports whether the objects that the policies select were read.
	ReferencesRead() bool
}

// Services receives the Services.
type Services interface {
	// SetService sets a Service, or deletes it if the second argument is nil.
	SetService(model.ServiceID, *model.Service)
	// ServicesInSync is called when all Services were read.
	ServicesInSync()
}

// Subscriber lists the receivers of a Source's objects.
type Subscriber struct {
	Dataplane Dataplane  // required
	Services  []Services // each receives all Services, in this order
	// AnnounceKey receives the key for pod address notifications. Optional.
	AnnounceKey func([]byte)
	// AnnotatedPod receives the addresses in Calico's annotations of another node's new pod. See Config.CalicoNodes.
	AnnotatedPod func(node string, p announce.Pod)
	// LocalPodsChanged is called when the result of LocalPods may have changed. It must not block. Optional.
	LocalPodsChanged func()
	// OwnNode receives each version of this node's Node, or nil. It must not block. Optional.
	OwnNode func(*corev1.Node)
}

// Source reads one datastore.
type Source struct {
	cfg      Config
	to       Subscriber
	tasks    []task.Task
	policies *watch.Policies
	kube     *kube.Source // nil for a directory

	egressConfig last.EgressConfig
	latest       atomic.Pointer[model.Snapshot]
}

// New returns a Source. It reads nothing before its tasks run.
func New(cfg Config) (*Source, error) {
	s := &Source{cfg: cfg, egressConfig: last.EgressConfig{Log: cfg.Log}}
	if cfg.StateDir != "" {
		s.egressConfig.Path = filepath.Join(cfg.StateDir, "egress-config.json")
	}
	egressBefore := s.egressConfig.Load()
	if cfg.Clients == nil {
		dir, err := file.New(file.Config{
			Dir: cfg.Dir, Node: cfg.Node, SecretNamespace: cfg.SecretNamespace, Log: cfg.Log, LastValidDir: cfg.RunDir.Path("last-valid"),
			Publish: s.publish, Policy: s.publishPolicy, Service: s.publishService, ServicesRead: s.servicesInSync,
			Egress: s.publishEgress, EgressBefore: egressBefore, Private: cfg.Private,
		})
		if err != nil {
			return nil, err
		}
		s.tasks, s.policies = []task.Task{dir}, dir.Policies()
		return s, nil
	}
	// The caches let an agent start while the API server is unreachable.
	egress := last.NewEgressKeeper(cfg.RunDir.Path("egress-clients.json"), cfg.Node, cfg.Log, s.publishEgress)
	snapshots := last.NewKeeper(cfg.RunDir.Path("snapshot.json"), cfg.Node, cfg.Log, func(snap *model.Snapshot) {
		snap = s.egressConfig.Complete(snap)
		egress.Snapshot(snap)
		s.publish(snap)
	})
	policies := last.NewPolicyKeeper(cfg.RunDir.Path("policy.json"), cfg.Node, cfg.Log, s.publishPolicy)
	policies.Complete = func() bool { return s.to.Dataplane.ReferencesRead() }
	watches := kube.Config{
		Clients: cfg.Clients, Node: cfg.Node, SecretNamespace: cfg.SecretNamespace, Log: cfg.Log, Interface: cfg.PodInterface,
		Publish: snapshots.Publish, Policy: policies.Publish, Service: s.publishService, ServicesRead: s.servicesInSync, AnnounceKey: s.publishKey,
		LocalPodsChanged: s.localPodsChanged, Egress: egress.Publish, EgressBefore: egressBefore, PodsFile: cfg.RunDir.Path("pods.json"),
	}
	if cfg.CalicoNodes {
		watches.AnnotatedPod = func(node string, p announce.Pod) { s.to.AnnotatedPod(node, p) }
	}
	watches.OwnNode = func(n *corev1.Node) {
		if s.to.OwnNode != nil {
			s.to.OwnNode(n)
		}
	}
	var err error
	if s.kube, err = kube.New(watches); err != nil {
		return nil, err
	}
	s.tasks, s.policies = []task.Task{s.kube, snapshots, policies}, s.kube.Policies()
	return s, nil
}

// Subscribe sets the receivers. It must be called once, before the tasks run.
func (s *Source) Subscribe(to Subscriber) { s.to = to }

// Tasks returns the tasks that read the datastore.
func (s *Source) Tasks() []task.Task { return s.tasks }

func (s *Source) publish(snap *model.Snapshot) {
	s.latest.Store(snap)
	s.egressConfig.Save(snap)
	s.to.Dataplane.Set(snap)
}

func (s *Source) publishPolicy(u *watch.PolicyUpdate) { s.to.Dataplane.SetPolicy(u) }

func (s *Source) publishEgress(u *model.EgressUpdate) { s.to.Dataplane.SetEgress(u) }

func (s *Source) publishService(id model.ServiceID, svc *model.Service) {
	for _, to := range s.to.Services {
		to.SetService(id, svc)
	}
}

func (s *Source) servicesInSync() {
	for _, to := range s.to.Services {
		to.ServicesInSync()
	}
}

func (s *Source) publishKey(key []byte) {
	if s.to.AnnounceKey != nil {
		s.to.AnnounceKey(key)
	}
}

func (s *Source) localPodsChanged() {
	if s.to.LocalPodsChanged != nil {
		s.to.LocalPodsChanged()
	}
}

// LocalPods returns the Pod objects of this node. It needs the Kubernetes datastore.
func (s *Source) LocalPods() []model.LocalPod { return s.kube.LocalPods() }

// HasPods reports whether the datastore has Pod and Namespace objects. A directory has none.
func (s *Source) HasPods() bool { return s.kube != nil }

// Pod returns the metadata of a pod of this node, and may wait for the pod to appear. When it returns, the subscriber
// has received the pod's labels, so that the CNI ADD that follows can apply the pod's policy and egress address.
// With the Kubernetes datastore an unknown pod is an error, and so is an owner of persistent addresses that cannot be verified.
func (s *Source) Pod(ctx context.Context, namespace, name, uid string) (model.PodMetadata, error) {
	if s.kube == nil {
		return model.PodMetadata{}, nil
	}
	pod, err := s.kube.Workload(ctx, namespace, name, uid)
	s.kube.FlushEgress()
	s.policies.Flush()
	if err != nil || pod.Claim == nil {
		return pod.PodMetadata, err
	}
	return s.withOwner(ctx, namespace, name, pod)
}

// Needs starts or stops the watches of other nodes' pods and of Services, as the applied policies require. It reports
// whether those objects were read. If not, another policy update follows.
func (s *Source) Needs(pods bool, service func(model.ServiceID) bool) bool {
	return s.kube == nil || s.kube.Needs(pods, service)
}

// SetInterfaces sets the addresses of the host's interfaces, which host endpoints select.
func (s *Source) SetInterfaces(addrs map[string][]netip.Addr) { s.policies.SetInterfaces(addrs) }

// SetRemotePod adds the addresses of another node's new pod before the pod's status has them.
func (s *Source) SetRemotePod(node string, p announce.Pod) {
	s.policies.Announced(node, p.Namespace, p.Name, p.UID, p.Addresses)
	// During a takeover egress addresses are off, and Subscriber.AnnotatedPod leads here while the watch holds its lock.
	if s.kube != nil && !s.cfg.CalicoNodes {
		s.kube.Reassigned(node, p)
		s.kube.AnnouncedEgress(node, p)
	}
}

// AutoHostEndpoints reports whether automatic HostEndpoints are enabled, and whether they have templates.
func (s *Source) AutoHostEndpoints() (enabled, templates bool) { return s.policies.AutoHostEndpoints() }

// PublishKeys writes this node's public WireGuard keys to a directory datastore.
func (s *Source) PublishKeys(ends [2]model.WireGuardEnd) error {
	return file.PublishKeys(s.cfg.Dir, s.cfg.Node, ends)
}

// PublishEgressPorts writes this node's claim of source ports to a directory datastore.
func (s *Source) PublishEgressPorts(claim string) error {
	return file.PublishEgressPorts(s.cfg.Dir, s.cfg.Node, claim)
}

// Withdraw removes a node's public WireGuard keys and its claim of source ports from the directory datastore dir.
func Withdraw(dir, node string) error {
	return errors.Join(file.PublishKeys(dir, node, [2]model.WireGuardEnd{}), file.PublishEgressPorts(dir, node, ""))
}

// WhileUsed calls watch while a resource may have objects; see kube.Source.WhileUsed. It needs Kubernetes.
func (s *Source) WhileUsed(ctx context.Context, resource string, watch func(context.Context)) {
	s.kube.WhileUsed(ctx, resource, watch)
}

// LeakGrace returns the configured leakGracePeriod.
func (s *Source) LeakGrace() time.Duration { return s.policies.LeakGrace() }

// Ready returns an error until a snapshot with this node's Node object was read.
func (s *Source) Ready() error {
	switch snap := s.latest.Load(); {
	case snap == nil || snap.Revision == 0:
		return fmt.Errorf("datastore %s was not read yet", s.cfg.Name)
	case snap.Node(s.cfg.Node) == nil:
		return fmt.Errorf("datastore %s has no Node %q", s.cfg.Name, s.cfg.Node)
	}
	return nil
}

// Healthy is Ready, but also fails while the API server refuses what a new pod needs. That must not fail the CNI STATUS,
// because a NotReady Node takes its running pods out of their Services (I4).
func (s *Source) Healthy() error {
	if s.kube != nil {
		if err := s.kube.Refusal(); err != nil {
			return err
		}
	}
	return s.Ready()
}

// Err returns why the delivered objects may be outdated, or nil.
func (s *Source) Err() error {
	if s.kube == nil {
		return nil
	}
	return watchError(s.kube.Status())
}

// Reachable returns an error if this node may be unable to publish a change.
func (s *Source) Reachable() error {
	if err := s.Err(); err != nil {
		return fmt.Errorf("the datastore is unavailable, so the other nodes would not learn of the change: %w", err)
	}
	return nil
}

// watchError reports the required watches that fail, or all failing watches if the API server is unreachable. It gives
// one cause, because they usually share it. A failing optional watch is among the snapshot's problems.
func watchError(st kube.Status) error {
	var names []string
	var cause string
	for _, w := range st.Watches {
		if w.Failing != "" && (w.Needed || !st.Answering) {
			names, cause = append(names, w.Name), cmp.Or(cause, w.Failing)
		}
	}
	switch {
	case len(names) == 1:
		return fmt.Errorf("the watch of %s fails: %s", names[0], cause)
	case len(names) > 1:
		return fmt.Errorf("%d watches fail, the first is %s: %s", len(names), names[0], cause)
	case !st.Synced:
		return errors.New("the initial sync is not complete")
	}
	return nil
}

// AddStatus fills st.Source, and adds the problem of rejected credentials.
func (s *Source) AddStatus(st *status.Status, _ bool) {
	st.Source.Datastore = s.cfg.Name
	if s.kube != nil {
		watches := s.kube.Status()
		st.Source.Nodes, st.Source.NodesFault = watches.Nodes, watches.NodesFault
		st.Source.Pods, st.Source.PodsFault, st.Source.PodsOutdated = watches.Pods, watches.PodsFault, watches.PodsOutdated
	}
	if err := s.Err(); err != nil {
		st.Source.Error = err.Error()
	}
	if s.unauthorized() { // an agent that starts with a rejected token publishes no snapshot with the problem
		st.AddProblems([]model.Problem{s.kube.UnauthorizedProblem()})
	}
}

// unauthorized reports whether the API server rejects the agent's credentials.
func (s *Source) unauthorized() bool {
	return s.kube != nil && errors.Is(s.kube.Refusal(), kube.ErrUnauthorized)
}

// Faults reports an unreachable datastore, and a pod stream that is outdated or unreachable.
func (s *Source) Faults() fault.List {
	if s.kube == nil || s.unauthorized() { // that is a problem with its own remedy
		return nil
	}
	return faults(s.kube.Status())
}

func faults(st kube.Status) (out fault.List) {
	switch err := watchError(st); {
	case err != nil:
		out.AddErr(faultUnavailable, "the datastore is unavailable, so its last state stays applied: ", err)
	case st.PodsOutdated:
		out.Addf(faultPodsOutdated, fault.ThisNode, "the pods of other nodes may be outdated, so their last state stays applied (%s): %s", st.Pods, st.PodsFault)
	case st.PodsFault != "":
		out.Addf(faultPodStream, fault.ThisNode, "the agent watches all pods, which loads the API server; check the controller, and allow TCP from this node to its port: %s", st.PodsFault)
	}
	return out
}
