package admission_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/datastore/owner"
	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/datastore/watch/source"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/rundir"
	"github.com/causeway-net/causeway/internal/process/task"
	"github.com/causeway-net/causeway/test/cluster/apiserver"
	"github.com/causeway-net/causeway/test/lab/kubevirt"
)

// agentLink counts an agent's requests for owners, and can fail all new requests.
type agentLink struct {
	next     http.RoundTripper
	down     atomic.Bool
	requests atomic.Int32
}

func (l *agentLink) RoundTrip(r *http.Request) (*http.Response, error) {
	if strings.Contains(r.URL.Path, "kubevirt.io") || strings.Contains(r.URL.Path, "statefulsets") {
		l.requests.Add(1)
	}
	if l.down.Load() {
		return nil, errors.New("the link is down")
	}
	return l.next.RoundTrip(r)
}

func (l *agentLink) clients(t *testing.T) *kubeapi.Clients {
	cfg := rest.CopyConfig(config)
	cfg.Impersonate.UserName = "system:serviceaccount:kube-system:causeway-agent"
	cfg.Wrap(func(next http.RoundTripper) http.RoundTripper { l.next = next; return l })
	clients, err := kubeapi.New(cfg)
	must(t, err)
	return clients
}

type noSubscriber struct{}

func (noSubscriber) Set(*model.Snapshot)                        {}
func (noSubscriber) SetPolicy(*watch.PolicyUpdate)              {}
func (noSubscriber) SetEgress(*model.EgressUpdate)              {}
func (noSubscriber) ReferencesRead() bool                       { return true }
func (noSubscriber) SetService(model.ServiceID, *model.Service) {}
func (noSubscriber) ServicesInSync()                            {}

func startSource(t *testing.T, clients *kubeapi.Clients, dir string) (s *source.Source, stop func()) {
	log := slog.New(slog.DiscardHandler)
	run, err := rundir.Lock(dir, log)
	must(t, err)
	s, err = source.New(source.Config{Log: log, Node: own, SecretNamespace: "kube-system", RunDir: run, Clients: clients, PodInterface: func(_, pod string) string { return pod }})
	must(t, err)
	s.Subscribe(source.Subscriber{Dataplane: noSubscriber{}, Services: []source.Services{noSubscriber{}}})
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		defer run.Close()
		if err := task.Run(ctx, log, s.Tasks()...); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(running.Wait)
	return s, func() { cancel(); running.Wait() }
}

func startMachine(t *testing.T, kv *kubevirt.Controller, name, node string) *kubevirt.Machine {
	m, err := kv.Create(t.Context(), kubevirt.Spec{Namespace: "default", Name: name})
	must(t, err)
	must(t, m.Start(t.Context(), node))
	return m
}

func startMigration(t *testing.T, m *kubevirt.Machine, node string) *kubevirt.Migration {
	g, err := m.Migrate(t.Context(), node)
	must(t, err)
	must(t, g.Advance(t.Context(), kubevirt.Scheduling))
	return g
}

// TestPodOwner runs the lookup of a CNI ADD with the agent's rights. KubeVirt is installed after the agent has started.
func TestPodOwner(t *testing.T) {
	c, ctx, dir := setUp(t), t.Context(), t.TempDir()
	must(t, apiserver.Apply(ctx, config, "../../../deploy/crds"))
	var link agentLink
	clients := link.clients(t)
	s, stop := startSource(t, clients, dir)
	comes(t, "the first snapshot", s.Ready)
	create := func(name, metadata string, args ...any) string {
		_, err := c.admin.Core.CoreV1().Pods("default").Create(ctx, podWith(t, name, fmt.Sprintf(metadata, args...)), metav1.CreateOptions{})
		must(t, err)
		return name
	}
	gets := func(name string, want model.AddressOwner, target bool) {
		t.Helper()
		comes(t, name, func() error {
			got, err := s.Pod(ctx, "default", name, "")
			if err == nil && (got.Owner != want || got.MigrationTarget != target) {
				t.Errorf("%s: got %+v, want %+v and target %t", name, got, want, target)
			}
			return err
		})
	}
	fails := func(name, want string) {
		t.Helper()
		if got, err := s.Pod(ctx, "default", name, ""); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %+v, %v; want an error with %q", name, got, err, want)
		}
	}
	hasNoGuest := func(name, reason string) {
		t.Helper()
		if got, err := s.Pod(ctx, "default", name, ""); err != nil || !got.NoGuest || got.Owner.Kind != "" || !strings.Contains(got.Declined, reason) {
			t.Errorf("%s: got %+v, %v; want ordinary addresses because of %q", name, got, err, reason)
		}
	}
	set := func(name, value string) string {
		applyText(t, `{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: %s, namespace: default}, spec: {selector: {matchLabels: {a: b}},
 template: {metadata: {labels: {a: b}, annotations: {%s: %q}}, spec: {containers: [{name: c, image: none}]}}}}`, name, model.AnnotationPersistentAddresses, value)
		stored, err := c.admin.Core.AppsV1().StatefulSets("default").Get(ctx, name, metav1.GetOptions{})
		must(t, err)
		return string(stored.UID)
	}

	var none model.AddressOwner
	web := model.AddressOwner{Kind: model.KindStatefulSet, Name: "web", UID: set("web", "true")}
	gets(create("plain", ""), none, false)
	gets(create("web-5", ofSet, "web", web.UID), none, false) // an adopted pod without the annotation
	gets(create("virt-launcher-out", ofInstance+","+optedOut, "vm", "u"), none, false)
	if n := link.requests.Load(); n != 0 {
		t.Errorf("ordinary pods cost %d requests", n)
	}
	const replica = ofSet + "," + persistent
	gets(create("web-0", replica, "web", web.UID), web, false)
	gets(create("stopped-0", replica, "stopped", set("stopped", "false")), none, false)
	fails(create("typo-0", replica, "typo", set("typo", "yes")), `StatefulSet default/typo: the annotation `+model.AnnotationPersistentAddresses+` is "yes"`)
	fails(create("typo-1", "%s", strings.Replace(persistent, "true", "True", 1)), `is "True"`)
	fails(create("web-1", replica, "web", "u"), "another UID")
	fails(create("db-0", replica, "web", web.UID), "not that of a replica")
	fails(create("web-2", persistent), "no StatefulSet")
	applyText(t, "{apiVersion: v1, kind: Pod, metadata: {name: web-2, namespace: default, "+ofSet+"}}", "web", web.UID)
	gets("web-2", web, false)

	kv, err := kubevirt.Install(ctx, config)
	must(t, err)
	local, remote := startMachine(t, kv, "local", own), startMachine(t, kv, "remote", other)
	gets(local.Pod.Name, model.AddressOwner{Kind: model.KindVirtualMachine, Name: "local", UID: local.InstanceUID, MachineUID: local.UID}, false)
	hasNoGuest(create("wrong-uid", ofInstance, "local", "u"), "does not exist")
	hasNoGuest(create("wrong-node", ofInstance, "remote", remote.InstanceUID), "neither runs")
	foreign := startMigration(t, local, other)
	hasNoGuest(create("wrong-migration", ofInstance+","+ofMigration, "remote", remote.InstanceUID, foreign.UID), "neither runs")
	g := startMigration(t, remote, own)
	must(t, g.Fail(ctx))
	hasNoGuest(g.Target.Name, "neither runs")
	g = startMigration(t, remote, own)
	arrived := model.AddressOwner{Kind: model.KindVirtualMachine, Name: "remote", UID: remote.InstanceUID, MachineUID: remote.UID, MigrationUID: g.UID}
	gets(g.Target.Name, arrived, true)
	must(t, g.Advance(ctx, kubevirt.Running))
	hasNoGuest(create("second-target", ofInstance+","+ofMigration, "remote", remote.InstanceUID, g.UID), "has the target")
	must(t, g.Advance(ctx, kubevirt.Succeeded))
	gets(g.Target.Name, arrived, false)

	next := startMigration(t, remote, other)
	for pod, wantError := range map[*corev1.Pod]bool{g.Source: false, g.Target: false, next.Target: true} {
		at := owner.Pod{Namespace: pod.Namespace, Name: pod.Name, Node: pod.Spec.NodeName}
		got, err := owner.ReadClaim(pod).Verify(ctx, clients, at, model.IPAMConfig{NoVMPersistence: true})
		if got.Owner != none || (err != nil) != wantError {
			t.Errorf("%s with persistence disabled: %+v, %v", pod.Name, got, err)
		}
	}

	link.down.Store(true)
	fails("web-0", "the link is down")
	stop()
	s, _ = startSource(t, clients, dir)
	gets("plain", none, false)
	fails("web-0", "persistent addresses of pod")
	fails(local.Pod.Name, "persistent addresses of pod")
	must(t, os.WriteFile(dir+"/pods.json", []byte(`{"default/virt-launcher-saved-by-0.5": {"uid": "u"}}`), 0o600))
	fails("virt-launcher-saved-by-0.5", "until the API server responds")
}

// TestWatchMachine follows both pods through successive migrations, with the agent's rights.
func TestWatchMachine(t *testing.T) {
	setUp(t)
	ctx := t.Context()
	kv, err := kubevirt.Install(ctx, config)
	must(t, err)
	var link agentLink
	clients := link.clients(t)
	// follow returns a function that waits until the pod has had exactly the given locations.
	follow := func(t *testing.T, pod *corev1.Pod) func(want string) {
		var mu sync.Mutex
		var history []string
		var running sync.WaitGroup
		claim := owner.ReadClaim(pod)
		machine := model.AddressOwner{Name: claim.Name, UID: claim.UID, MigrationUID: claim.MigrationUID}
		running.Go(func() {
			owner.WatchMachine(t.Context(), clients, owner.Pod{Namespace: "default", Name: pod.Name, Node: pod.Spec.NodeName}, machine, func(p model.Placement) {
				mu.Lock()
				defer mu.Unlock()
				if p.Err != nil {
					p.Location += "?"
				}
				history = slices.Compact(append(history, string(p.Location)))
			})
		})
		t.Cleanup(running.Wait)
		return func(want string) {
			t.Helper()
			comes(t, want, func() error {
				mu.Lock()
				defer mu.Unlock()
				if got := strings.Join(history, " "); got != want {
					return errors.New(got)
				}
				return nil
			})
		}
	}
	m := startMachine(t, kv, "watched", own)
	succeed := func(g *kubevirt.Migration, ctx context.Context) error { return g.Advance(ctx, kubevirt.Succeeded) }
	for _, c := range []struct {
		name           string
		after          kubevirt.Phase
		end            func(*kubevirt.Migration, context.Context) error
		source, target string
	}{
		{"success", kubevirt.Running, succeed, "elsewhere", "here"},
		{"failure", kubevirt.Running, (*kubevirt.Migration).Fail, "here", "elsewhere"},
		{"early cancel", kubevirt.Scheduled, (*kubevirt.Migration).Cancel, "here", "elsewhere"},
		{"cancel", kubevirt.Running, (*kubevirt.Migration).Cancel, "here", "elsewhere"},
		{"back", kubevirt.Running, succeed, "elsewhere", "here"},
	} {
		t.Run(c.name, func(t *testing.T) {
			link.requests.Store(0)
			g := startMigration(t, m, map[string]string{own: other, other: own}[m.Pod.Spec.NodeName])
			from, to := follow(t, g.Source), follow(t, g.Target)
			from("leaving")
			to("arriving")
			must(t, g.Advance(ctx, c.after))
			begin := time.Now()
			must(t, c.end(g, ctx))
			from("leaving " + c.source)
			to("arriving " + c.target)
			t.Logf("both agents sent %d requests; the end took %s", link.requests.Load(), time.Since(begin))
			follow(t, g.Source)(c.source) // as after a restart
			follow(t, g.Target)(c.target)
		})
	}

	// A migration without the webhook's label succeeds and is deleted during an outage.
	g := startMigration(t, startMachine(t, kv, "unlabelled", own), other)
	_, err = kv.Dynamic.Resource(kubevirt.Migrations).Namespace("default").Patch(ctx, g.Name, mergePatch, []byte(`{"metadata":{"labels":null}}`), metav1.PatchOptions{})
	must(t, err)
	from, to := follow(t, g.Source), follow(t, g.Target)
	from("leaving")
	to("arriving")
	link.down.Store(true)
	must(t, g.Advance(ctx, kubevirt.Scheduled))
	from("leaving leaving?")
	to("arriving arriving?")
	must(t, succeed(g, ctx))
	must(t, kv.Dynamic.Resource(kubevirt.Migrations).Namespace("default").Delete(ctx, g.Name, metav1.DeleteOptions{}))
	link.down.Store(false)
	from("leaving leaving? elsewhere")
	to("arriving arriving? here")
}
