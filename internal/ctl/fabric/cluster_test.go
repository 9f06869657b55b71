package fabric

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-logr/logr"
	jsonpatch "gopkg.in/evanphx/json-patch.v4"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/klog/v2"

	"github.com/causeway-net/causeway/flows/servicemap"
	"github.com/causeway-net/causeway/internal/ctl/fleet"
	"github.com/causeway-net/causeway/internal/ctl/fleet/fleettest"
	"github.com/causeway-net/causeway/internal/explain"
	"github.com/causeway-net/causeway/internal/status"
)

func TestMain(m *testing.M) {
	klog.SetLogger(logr.Discard()) // as causewayctl does
	os.Exit(m.Run())
}

// world is a fake cluster whose agents report outlines that the test sets.
type world struct {
	*fleettest.Cluster
	mu       sync.Mutex
	outlines map[string]*status.Outline
	woken    map[string][]chan struct{}
	open     int // number of open streams
}

// newWorld returns racks of healthy nodes. Each rack has two routers.
func newWorld(racks, each int) *world {
	w := &world{Cluster: &fleettest.Cluster{Addresses: map[string][]string{}}, outlines: map[string]*status.Outline{}, woken: map[string][]chan struct{}{}}
	began := time.Now().Add(-26 * time.Hour).Truncate(time.Second)
	for r := range racks {
		for i := range each {
			n := r*each + i
			name := fmt.Sprintf("n%d", n+1)
			w.Nodes = append(w.Nodes, name)
			w.Addresses[name] = []string{fmt.Sprintf("10.10.%d.%d", r, 10+i)}
			o := &status.Outline{
				Node: name, Version: "v1.4.0", Started: began, Ready: true, Pods: map[netip.Addr]string{}, Peers: map[netip.Addr]status.Neighbor{}, Denied: map[string]status.DeniedFlow{},
				Blocks: []netip.Prefix{netip.PrefixFrom(netip.AddrFrom4([4]byte{10, 244, byte(n / 4), byte(n % 4 * 64)}), 26)}, Services: map[netip.Prefix]string{netip.MustParsePrefix("10.96.0.0/12"): ""},
			}
			for p := range 3 + n*7%11 {
				o.Pods[netip.AddrFrom4([4]byte{10, 244, byte(n / 4), byte(n%4*64 + p)})] = fmt.Sprintf("%s/%s-%d", []string{"shop", "billing", "search"}[p%3], []string{"web", "db", "cache", "worker"}[(n+p)%4], n*16+p)
			}
			for t := range 2 {
				o.Peers[netip.AddrFrom4([4]byte{10, 10, byte(r), byte(1 + t)})] = status.Neighbor{ASN: uint32(65001 + r), Resource: fmt.Sprintf("tor%d%c", r+1, 'a'+t), State: "Established", Since: began}
			}
			if n%3 == 0 {
				o.Services[netip.MustParsePrefix("198.51.100.10/32")] = "shop/front"
			}
			w.outlines[name] = o
		}
	}
	w.Meta = func(m *metav1.ObjectMeta) {
		var rack int
		addr := w.Addresses[m.Name][0]
		_, _ = fmt.Sscanf(addr, "10.10.%d.", &rack)
		m.Labels = map[string]string{"topology.kubernetes.io/zone": fmt.Sprintf("rack%d", rack+1)}
		m.Annotations = map[string]string{"projectcalico.org/IPv4Address": addr + "/24"}
	}
	w.Follow, w.Run = w.follow, w.run
	pod := func(name, node, ip string) corev1.Pod {
		return corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: name}, Spec: corev1.PodSpec{NodeName: node}, Status: corev1.PodStatus{PodIPs: []corev1.PodIP{{IP: ip}}}}
	}
	w.Pods = []corev1.Pod{pod("web-0", "n1", "10.244.0.0"), pod("db-1", "n2", "10.244.0.64")}
	return w
}

// change modifies a node's outline and wakes its streams.
func (w *world) change(node string, f func(*status.Outline)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f(w.outlines[node])
	for _, c := range w.woken[node] {
		select {
		case c <- struct{}{}:
		default:
		}
	}
}

// follow is like status.Follow, but is woken by change instead of polling.
func (w *world) follow(ctx context.Context, node string, send func(string)) error {
	c := make(chan struct{}, 1)
	w.mu.Lock()
	w.woken[node] = append(w.woken[node], c)
	w.open++
	w.mu.Unlock()
	defer func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.open--
		w.woken[node] = slices.DeleteFunc(w.woken[node], func(x chan struct{}) bool { return x == c })
	}()
	for last := []byte("{}"); ; {
		w.mu.Lock()
		now, err := json.Marshal(w.outlines[node])
		w.mu.Unlock()
		if err != nil {
			return err
		}
		patch, err := jsonpatch.CreateMergePatch(last, now)
		if err != nil {
			return err
		}
		send(string(patch))
		last = now
		select {
		case <-ctx.Done():
			return nil
		case <-c:
		case <-time.After(status.KeepaliveInterval):
		}
	}
}

// run fakes the hop command. A policy on n2 denies the packet.
func (w *world) run(_ context.Context, node string, args []string) (string, error) {
	if args[0] != "hop" {
		return "", errors.New("unknown command")
	}
	v, err := url.ParseQuery(args[1])
	if err != nil {
		return "", err
	}
	q, err := explain.ParseHopRequest(v)
	if err != nil {
		return "", err
	}
	h := explain.Hop{Node: node, In: "cali1", Out: "eth0"}
	if node == "n1" && !q.Reply {
		h.Pass("from", "Pod shop/web-0")
		h.Pass("route", "10.244.0.64/26 via 10.10.0.11 dev eth0, learned over BGP from 10.10.0.1")
		h.Next = &explain.Next{Addr: netip.MustParseAddr("10.10.0.11"), Node: "n2"}
	} else {
		h.Stop("policy", "a policy must allow it", "workload ingress of Pod shop/db-1: no rule of tier default matched")
	}
	text, err := json.Marshal(h)
	return string(text), err
}

// serve serves the page for a cluster and returns its URL.
func serve(t testing.TB, w *world) (*Server, string) {
	t.Helper()
	return serveCluster(t, w.Start(t))
}

func serveCluster(t testing.TB, kubeconfig string) (*Server, string) {
	t.Helper()
	f, err := fleet.Open(fleet.Config{Kubeconfig: kubeconfig, Namespace: "kube-system", Each: 5 * time.Minute}, "test")
	if err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	s, at, ended := NewServer(f, "topology.kubernetes.io/zone"), make(chan string, 1), make(chan error, 1)
	s.Map = servicemap.New(f)
	go func() { ended <- s.Serve(ctx, l, func(url string) { at <- url }) }()
	t.Cleanup(func() {
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	return s, <-at
}

func dropSession(router, why string) func(*status.Outline) {
	return func(o *status.Outline) {
		a := netip.MustParseAddr(router)
		p := o.Peers[a]
		p.State, p.Note, p.Since = "Active", why, time.Now()
		o.Peers[a] = p
	}
}

func denyFlow(from, to, why string, port uint16, staged bool) func(*status.Outline) {
	return func(o *status.Outline) {
		o.Denied[strings.Join([]string{from, to, fmt.Sprint(port)}, ">")] = status.DeniedFlow{
			Source: netip.MustParseAddr(from), Destination: netip.MustParseAddr(to), Protocol: "tcp", Port: port, Staged: staged, Times: 3, First: time.Now(), Last: time.Now(), Why: why,
		}
	}
}
