package watch_test

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"

	"github.com/causeway-net/causeway/internal/controller/podserver"
	"github.com/causeway-net/causeway/internal/datastore/announce"
	"github.com/causeway-net/causeway/internal/datastore/watch/kube"
	"github.com/causeway-net/causeway/test/sandbox"
)

// The addresses of the controller's replicas.
const replicaA, replicaB = "127.0.0.2:5473", "127.0.0.3:5473"

// streamCluster has the local pod db, which accepts the pods with the label app=web, and one such pod on n2.
func streamCluster(t *testing.T) {
	t.Helper()
	clean(t)
	setAnnounceKey(t, "a")
	podAt(t, "db", "n1", "10.244.0.1")
	podAt(t, "web", "n2", "10.244.9.1")
	apply(t, `
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: db, namespace: prod}
spec: {podSelector: {matchLabels: {app: db}}, ingress: [{from: [{podSelector: {matchLabels: {app: web}}}]}]}`)
	publishShards(t, 10)
	awaitIndex(t)
}

func setAnnounceKey(t *testing.T, letter string) {
	t.Helper()
	apply(t, fmt.Sprintf("apiVersion: v1\nkind: Secret\nmetadata: {name: %s, namespace: kube-system}\nstringData: {%s: %q}",
		announce.SecretName, announce.SecretKey, strings.Repeat(letter, announce.MinKey)))
}

// setApp changes the label of a pod, and returns the pod's UID.
func setApp(t *testing.T, pod, app string) string {
	t.Helper()
	p, err := clients(t, server.Config).Core.CoreV1().Pods("prod").Patch(t.Context(), pod, types.MergePatchType,
		fmt.Appendf(nil, `{"metadata":{"labels":{"app":%q}}}`, app), metav1.PatchOptions{})
	if err != nil {
		t.Fatal(err)
	}
	return string(p.UID)
}

// stalling delivers nothing while stalled is set, and reports no error either.
type stalling struct {
	io.ReadCloser
	stalled *atomic.Bool
	ended   func() bool
}

func (s stalling) Read(b []byte) (int, error) {
	n, err := s.ReadCloser.Read(b)
	_ = sandbox.Wait{Timeout: sandbox.NoTimeout, Interval: 5 * time.Millisecond}.Poll(context.Background(), func() error {
		switch {
		case !s.stalled.Load():
		case s.ended():
			n, err = 0, net.ErrClosed
		default:
			return io.ErrNoProgress
		}
		return nil
	})
	return n, err
}

type transportFunc func(*http.Request) (*http.Response, error)

func (f transportFunc) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// replica is the pod stream of one controller replica.
type replica struct {
	stop         func()
	ready        func() error
	watchStalled atomic.Bool // its watch of the pods is silent, and its other requests work
}

// servePods returns when the replica is ready.
func servePods(t *testing.T, o podserver.Options) *replica {
	t.Helper()
	r, cfg := &replica{}, rest.CopyConfig(server.Config)
	cfg.Wrap(func(next http.RoundTripper) http.RoundTripper {
		return transportFunc(func(request *http.Request) (*http.Response, error) {
			response, err := next.RoundTrip(request)
			if err == nil && request.URL.Path == "/api/v1/pods" && request.URL.Query().Has("watch") {
				response.Body = stalling{response.Body, &r.watchStalled, func() bool { return request.Context().Err() != nil }}
			}
			return response, err
		})
	})
	s := podserver.New(o, clients(t, cfg), "kube-system", slog.New(slog.NewTextHandler(t.Output(), nil)).With("replica", o.Address))
	r.ready = s.Ready
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- s.Run(ctx) }()
	r.stop = sync.OnceFunc(func() {
		if cancel(); <-done != nil {
			t.Error("the replica failed")
		}
	})
	t.Cleanup(r.stop)
	eventually(t, "a ready replica", func() bool { return s.Ready() == nil }, func() string { return o.Address })
	return r
}

// subscriber is an agent that can use the pod stream.
type subscriber struct {
	*enforcing
	blackholed  atomic.Bool // its packets to all replicas are dropped
	watchedPods atomic.Bool // it has requested the pods of other nodes from the API server
}

type stallingConn struct {
	net.Conn
	stalled *atomic.Bool
	closed  atomic.Bool
}

func (c *stallingConn) Read(b []byte) (int, error) {
	return stalling{c.Conn, c.stalled, c.closed.Load}.Read(b)
}

func (c *stallingConn) Close() error {
	c.closed.Store(true)
	return c.Conn.Close()
}

func subscribe(t *testing.T, blackholed bool) *subscriber {
	t.Helper()
	s, cfg := &subscriber{}, rest.CopyConfig(server.Config)
	s.blackholed.Store(blackholed)
	cfg.Wrap(func(next http.RoundTripper) http.RoundTripper {
		return transportFunc(func(r *http.Request) (*http.Response, error) {
			if strings.Contains(r.URL.Query().Get("fieldSelector"), "spec.nodeName!=") {
				s.watchedPods.Store(true)
			}
			return next.RoundTrip(r)
		})
	})
	s.enforcing = enforce(t, cfg, func(c *kube.Config) {
		c.AnnounceKey = func([]byte) {}
		c.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := new(net.Dialer).DialContext(ctx, network, address)
			return &stallingConn{Conn: conn, stalled: &s.blackholed}, err
		}
	})
	return s
}

// awaitPods waits for a source, which is a replica's address or kube.PodsFromWatch, and for a part of its fault.
func (s *subscriber) awaitPods(source, fault string) {
	s.t.Helper()
	eventually(s.t, "pods from "+source+" "+fault, func() bool {
		st := s.Status()
		return strings.HasSuffix(st.Pods, source) && strings.Contains(st.PodsFault, fault) && (fault != "" || st.PodsFault == "")
	}, func() string { return fmt.Sprintf("%+v", s.Status()) })
}

// allows waits until db accepts exactly the given addresses, and a new pod would not wait.
func (s *subscriber) allows(want ...string) {
	s.t.Helper()
	s.see(fmt.Sprint("the members ", want), func() bool { return s.whole && !s.behind && slices.Equal(s.members(), want) })
}

// expectRemovals checks the number of pods that the agent has removed, even for a moment.
func (s *subscriber) expectRemovals(want int) {
	s.t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.removedPods != want {
		s.t.Errorf("%d pods were removed, want %d", s.removedPods, want)
	}
}
