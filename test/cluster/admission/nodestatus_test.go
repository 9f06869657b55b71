package admission_test

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/datastore/node/nodestatus"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/cluster/apiserver"
	"github.com/causeway-net/causeway/test/sandbox"
)

// TestNodeStatus runs the agent's CalicoNodeStatus reporter with the agent's token. It must update the objects of its
// own node once per period, and must not be able to write those of other nodes.
func TestNodeStatus(t *testing.T) {
	c := setUp(t)
	must(t, apiserver.Apply(t.Context(), config, filepath.Join("..", "..", "..", "deploy", "crds", "projectcalico.org_caliconodestatuses.yaml")))
	objects := kubeapi.NewResource[v3.CalicoNodeStatus, v3.CalicoNodeStatusList](c.admin.V3, "caliconodestatuses", "")
	stolen := kubeapi.NewResource[v3.CalicoNodeStatus, v3.CalicoNodeStatusList](c.agent.V3, "caliconodestatuses", "")
	create := func(name, node string, period uint32, classes ...v3.NodeStatusClass) {
		t.Helper()
		_, err := objects.Create(t.Context(), &v3.CalicoNodeStatus{
			TypeMeta: metav1.TypeMeta{APIVersion: v3.SchemeGroupVersion.String(), Kind: v3.KindCalicoNodeStatus}, ObjectMeta: metav1.ObjectMeta{Name: name},
			Spec: v3.CalicoNodeStatusSpec{Node: node, Classes: classes, UpdatePeriodSeconds: &period},
		}, metav1.CreateOptions{})
		must(t, err)
	}
	create("theirs", other, 1, v3.NodeStatusClassBGP)
	create("once", own, 0, v3.NodeStatusClassBGP)
	create("often", own, 1, v3.NodeStatusClassAgent, v3.NodeStatusClassBGP, v3.NodeStatusClassRoutes)

	events := make(chan string, 10)
	r := nodestatus.New(nodestatus.Config{
		WhileUsed: func(ctx context.Context, _ string, watch func(context.Context)) { watch(ctx) },
		Clients:   c.agent, Node: own, Log: slog.New(slog.NewTextHandler(os.Stderr, nil)),
		Facts: func(_ context.Context, classes []v3.NodeStatusClass) (*nodestatus.Facts, error) {
			f := fullFacts()
			if !slices.Contains(classes, v3.NodeStatusClassRoutes) {
				f.Omitted = 0
			}
			return f, nil
		},
		Event: func(about *corev1.ObjectReference, reason, _ string) { events <- about.Name + " " + reason },
	})
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- r.Run(ctx) }()
	defer func() {
		cancel()
		must(t, <-ended)
	}()

	until := func(name, what string, reached func(*v3.CalicoNodeStatusStatus) bool) (at time.Time) {
		t.Helper()
		var updated time.Time
		sandbox.Wait{Timeout: 2 * time.Minute, Interval: 50 * time.Millisecond}.Eventually(t, func() string {
			o, err := objects.Get(t.Context(), name, metav1.GetOptions{})
			must(t, err)
			if o.Status == nil || !reached(o.Status) {
				return fmt.Sprintf("status of %s: want %s; got %+v", name, what, o.Status)
			}
			updated = o.Status.LastUpdated.Time
			return ""
		})
		return updated
	}
	first := until("often", "all", func(s *v3.CalicoNodeStatusStatus) bool {
		return s.Agent.BIRDV4.State == "Ready" && s.BGP.NumberEstablishedV4 == 1000 && len(s.Routes.RoutesV4) == nodestatus.MaxRoutes
	})
	until("often", "again", func(s *v3.CalicoNodeStatusStatus) bool { return s.LastUpdated.After(first) })
	if got := <-events; got != "often "+nodestatus.ReasonRoutesLeftOut {
		t.Errorf("event %s", got)
	}
	until("once", "sessions", func(s *v3.CalicoNodeStatusStatus) bool { return s.BGP.NumberEstablishedV4 == 1000 })
	_, err := objects.MergePatch(t.Context(), "once", []byte(`{"spec":{"classes":["Agent"]}}`))
	must(t, err)
	until("once", "another class, and the first is empty", func(s *v3.CalicoNodeStatusStatus) bool {
		return s.Agent.BIRDV4.State == "Ready" && len(s.BGP.PeersV4) == 0
	})

	if o, err := objects.Get(t.Context(), "theirs", metav1.GetOptions{}); err != nil || o.Status != nil {
		t.Errorf("another node's object: %v, %+v", err, o.Status)
	}
	const answer = `{"status":{"lastUpdated":"2026-01-01T00:00:00Z"}}`
	_, err = stolen.MergePatch(t.Context(), "theirs", []byte(answer), "status")
	refused(t, err, "for the node that its token is bound to")
	_, err = stolen.MergePatch(t.Context(), "once", []byte(`{"spec":{"node":"x"}}`))
	if !apierrors.IsForbidden(err) {
		t.Errorf("the spec can be written: %v", err)
	}
	_, err = stolen.MergePatch(t.Context(), "once", []byte(answer), "status")
	must(t, err)
}

// fullFacts returns the state of a node in a mesh of 1,001 nodes, with more routes than fit into a CalicoNodeStatus.
func fullFacts() *nodestatus.Facts {
	f := &nodestatus.Facts{Speaker: status.Speaker{Since: time.Now(), RouterID: netip.MustParseAddr("192.0.2.1")}, Omitted: 5, Learned: map[netip.Prefix][]model.ReceivedRoute{}}
	for i := range 1000 {
		peer := netip.AddrFrom4([4]byte{192, 0, byte(i >> 8), byte(i)})
		prefix := netip.PrefixFrom(netip.AddrFrom4([4]byte{10, byte(i >> 8), byte(i), 0}), 26)
		f.Peers = append(f.Peers, status.Peer{Address: peer, Resource: status.Mesh, State: "Established"})
		f.Table = append(f.Table, model.TableRoute{Prefix: prefix, Type: "unicast", Owner: model.OwnerBGP, NextHops: []model.NextHop{{Addr: peer, Device: "eth0"}}})
		f.Learned[prefix] = []model.ReceivedRoute{{Peer: peer, NextHop: peer, Best: true}}
	}
	return f
}
