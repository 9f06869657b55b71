package services

import (
	"cmp"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/test/sandbox"
)

func prefixes(s ...string) []netip.Prefix {
	var out []netip.Prefix
	for _, x := range s {
		out = append(out, netip.MustParsePrefix(x))
	}
	return out
}

func addrs(s ...string) []netip.Addr {
	var out []netip.Addr
	for _, x := range s {
		out = append(out, netip.MustParseAddr(x))
	}
	return out
}

// TestDecide checks Calico's table (docs.tigera.io, "Advertise Kubernetes service IP addresses"). Each address family
// is evaluated separately.
func TestDecide(t *testing.T) {
	ranges := model.ServiceRanges{
		ClusterIPs: prefixes("10.96.0.0/12", "fd00:96::/108"), ExternalIPs: prefixes("198.51.100.0/24", "203.0.113.7/32"), LoadBalancerIPs: prefixes("192.0.2.0/24", "192.0.2.9/32", "203.0.113.8/32"),
	}
	alone := ranges
	alone.Single = true
	svc := model.Service{
		ClusterIPs: addrs("10.96.0.9", "fd00:96::9"), ExternalIPs: addrs("198.51.100.4", "203.0.113.7", "203.0.113.99"), LoadBalancerIPs: addrs("192.0.2.9", "203.0.113.8"),
	}
	for _, c := range []struct {
		name      string
		ranges    model.ServiceRanges
		local     bool
		v4, v6    []string // nodes with a ready endpoint
		announced string
	}{
		{"Local, endpoint here", ranges, true, []string{"a", "n"}, []string{"n"}, "10.96.0.9 fd00:96::9 198.51.100.4 203.0.113.7 192.0.2.9 203.0.113.8"},
		{"Local, IPv4 endpoint here, IPv6 elsewhere", ranges, true, []string{"n"}, []string{"a"}, "10.96.0.9 198.51.100.4 203.0.113.7 192.0.2.9 203.0.113.8"},
		{"Local, endpoints elsewhere", ranges, true, []string{"a"}, []string{"a"}, ""},
		{"Cluster: host routes only for single-address ranges", ranges, false, nil, nil, "203.0.113.7 203.0.113.8"},
		{"Cluster without aggregation", alone, false, []string{"a"}, nil, "203.0.113.7 192.0.2.9 203.0.113.8"},
		{"Cluster without aggregation, nothing ready", alone, false, nil, []string{"a"}, "203.0.113.7"},
		{"nothing is configured", model.ServiceRanges{}, true, []string{"n"}, []string{"n"}, ""},
	} {
		s := svc
		s.Local, s.Ready = c.local, [2][]string{c.v4, c.v6}
		var got []string
		for _, d := range Decide(&c.ranges, &s, "n") {
			if d.Announced {
				got = append(got, d.Addr.String())
			}
			if d.Why == "" {
				t.Errorf("%s: %s has no reason", c.name, d.Addr)
			}
		}
		if s := strings.Join(got, " "); s != c.announced {
			t.Errorf("%s: advertised %q, want %q", c.name, s, c.announced)
		}
	}
	if got := fmt.Sprint(ranges.Aggregates()); got != "[10.96.0.0/12 192.0.2.0/24 198.51.100.0/24 fd00:96::/108]" {
		t.Errorf("ranges %s", got)
	}
	if got := fmt.Sprint(alone.Aggregates()); got != "[10.96.0.0/12 198.51.100.0/24 fd00:96::/108]" {
		t.Errorf("ranges without aggregation %s", got)
	}
}

// TestHostRoutes checks that a Service's address is advertised with the full prefix length of its family.
func TestHostRoutes(t *testing.T) {
	a, err := New(Config{Node: "n", Log: slog.New(slog.DiscardHandler), File: filepath.Join(t.TempDir(), "services.json"), Changed: func() {}})
	if err != nil {
		t.Fatal(err)
	}
	a.SetSnapshot(&model.Snapshot{
		Revision: 1, Nodes: []model.Node{{Name: "n"}},
		BGP: model.BGPConfig{Services: model.ServiceRanges{LoadBalancerIPs: prefixes("192.0.2.0/24", "2001:db8::/64")}},
	})
	s := model.Service{
		ID: model.ServiceID{Namespace: "shop", Name: "web"}, Local: true,
		LoadBalancerIPs: addrs("192.0.2.7", "2001:db8::7"), Ready: [2][]string{{"n"}, {"n"}},
	}
	a.Set(s.ID, &s)
	a.InSync()
	a.recompute()
	var got []netip.Prefix
	for _, advert := range a.Adverts() {
		got = append(got, advert.Prefix)
	}
	if want := "[192.0.2.0/24 192.0.2.7/32 2001:db8::/64 2001:db8::7/128]"; fmt.Sprint(got) != want {
		t.Errorf("advertised %v, want %s", got, want)
	}
}

// kubeProxy is a fake of kube-proxy's health endpoints on the loopback interface.
type kubeProxy struct {
	*httptest.Server
	healthy, endpoints atomic.Bool
	port               uint16
}

func newKubeProxy(t *testing.T) *kubeProxy {
	k := &kubeProxy{}
	k.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/healthz" && !k.healthy.Load() || r.URL.Path == "/" && !k.endpoints.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	t.Cleanup(k.Close)
	_, port, _ := net.SplitHostPort(k.Listener.Addr().String())
	n, err := strconv.ParseUint(port, 10, 16)
	if err != nil {
		t.Fatal(err)
	}
	k.port = uint16(n)
	return k
}

type node struct {
	t *testing.T
	*Announcer
	changes chan struct{}
}

func start(t *testing.T, file, health string) *node {
	t.Helper()
	return startWith(t, Config{Health: health, File: file})
}

func startWith(t *testing.T, cfg Config) *node {
	t.Helper()
	n := &node{t: t, changes: make(chan struct{}, 100)}
	cfg.Node, cfg.Log, cfg.Changed = "n", slog.New(slog.DiscardHandler), func() { n.changes <- struct{}{} }
	cfg.File = cmp.Or(cfg.File, filepath.Join(t.TempDir(), "services.json"))
	a, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	n.Announcer = a
	a.proxy.grace = time.Hour // must not expire on a busy machine
	var tasks sync.WaitGroup
	tasks.Go(func() { _ = a.Run(t.Context()) })
	t.Cleanup(tasks.Wait)
	return n
}

// flush recomputes the routes without waiting for the debounce delay.
func (n *node) flush() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.recompute()
}

// awaitAdverts waits until exactly these prefixes are advertised.
func (n *node) awaitAdverts(want ...string) {
	n.t.Helper()
	deadline := time.After(sandbox.Slow(time.Minute))
	for {
		var got []string
		for _, a := range n.Adverts() {
			got = append(got, a.Prefix.String())
		}
		if strings.Join(got, " ") == strings.Join(want, " ") {
			return
		}
		select {
		case <-n.changes:
		case <-deadline:
			n.t.Fatalf("advertised %v, want %v", got, want)
		}
	}
}

func snapshot(labels map[string]string) *model.Snapshot {
	return &model.Snapshot{
		Revision: 1, Nodes: []model.Node{{Name: "n", Labels: labels}},
		BGP: model.BGPConfig{Services: model.ServiceRanges{ClusterIPs: prefixes("10.96.0.0/12"), LoadBalancerIPs: prefixes("192.0.2.0/24")}},
	}
}

func local(name string, port uint16, nodes ...string) *model.Service {
	return &model.Service{
		ID: model.ServiceID{Namespace: "shop", Name: name}, LoadBalancerIPs: addrs("192.0.2.7"), Local: true, HealthPort: port, Ready: [2][]string{nodes},
	}
}

// TestAdvertisesOnlyServed checks that nothing is advertised before kube-proxy is healthy. A Local Service must also
// wait until kube-proxy reports its local endpoint.
func TestAdvertisesOnlyServed(t *testing.T) {
	k := newKubeProxy(t)
	n := start(t, filepath.Join(t.TempDir(), "services.json"), k.URL+"/healthz")
	n.SetSnapshot(snapshot(nil))
	s := local("web", k.port, "n")
	n.Set(s.ID, s)
	n.InSync()
	n.awaitAdverts()
	k.healthy.Store(true)
	n.awaitAdverts("10.96.0.0/12", "192.0.2.0/24")
	k.endpoints.Store(true)
	n.awaitAdverts("10.96.0.0/12", "192.0.2.0/24", "192.0.2.7/32")
	if a := n.Adverts()[2]; !a.LocalOnly {
		t.Errorf("%+v is not marked as served only by this node", a)
	}
	// Two Services share the address: it stays as long as one of them is served.
	other := local("other", 0, "n")
	n.Set(other.ID, other)
	gone := local("web", k.port)
	n.Set(gone.ID, gone)
	n.awaitAdverts("10.96.0.0/12", "192.0.2.0/24", "192.0.2.7/32")
	n.Set(other.ID, nil)
	n.awaitAdverts("10.96.0.0/12", "192.0.2.0/24")
	n.SetSnapshot(snapshot(map[string]string{excludeLabel: ""})) // as kubeadm labels control planes
	n.awaitAdverts("10.96.0.0/12", "192.0.2.0/24")
	n.SetSnapshot(snapshot(map[string]string{excludeLabel: "true"}))
	n.awaitAdverts()
}

// TestRestart checks that a restarted agent advertises the saved routes until the configuration, the Services and the
// proxy's health are known.
func TestRestart(t *testing.T) {
	k := newKubeProxy(t)
	k.healthy.Store(true)
	k.endpoints.Store(true)
	file := filepath.Join(t.TempDir(), "services.json")
	first := start(t, file, k.URL+"/healthz")
	first.SetSnapshot(snapshot(nil))
	s := local("web", k.port, "n")
	first.Set(s.ID, s)
	first.InSync()
	all := []string{"10.96.0.0/12", "192.0.2.0/24", "192.0.2.7/32"}
	first.awaitAdverts(all...)

	k.healthy.Store(false) // kube-proxy is down while the agent starts
	next := start(t, file, k.URL+"/healthz")
	next.awaitAdverts(all...)
	broken := snapshot(nil)
	broken.BGP = model.BGPConfig{Unknown: true} // the BGPConfiguration has no valid version
	next.SetSnapshot(broken)
	next.awaitAdverts(all...)
	next.SetSnapshot(snapshot(nil))
	next.awaitAdverts(all...)
	next.Set(s.ID, s)
	next.InSync()
	next.awaitAdverts(all...)
	k.healthy.Store(true)
	next.Set(s.ID, local("web", k.port, "m"))
	next.awaitAdverts(all[:2]...)
}

// TestPolicyEdited changes externalTrafficPolicy from Cluster to Local. A node with an endpoint must keep advertising
// the address, although kube-proxy does not listen on the new healthCheckNodePort yet.
func TestPolicyEdited(t *testing.T) {
	k := newKubeProxy(t)
	k.healthy.Store(true)
	n := start(t, filepath.Join(t.TempDir(), "services.json"), k.URL+"/healthz")
	snap := snapshot(nil)
	snap.BGP.Services.Single = true
	n.SetSnapshot(snap)
	cluster := local("web", 0, "m", "n")
	cluster.Local = false
	n.Set(cluster.ID, cluster)
	n.InSync()
	n.awaitAdverts("10.96.0.0/12", "192.0.2.7/32")
	edited := local("web", k.port, "m", "n")
	n.Set(edited.ID, edited)
	n.flush()
	n.awaitAdverts("10.96.0.0/12", "192.0.2.7/32")
	n.Set(edited.ID, local("web", k.port, "m"))
	n.awaitAdverts("10.96.0.0/12")
	n.Set(edited.ID, edited) // the route was withdrawn, so a new endpoint must wait for kube-proxy
	n.flush()
	n.awaitAdverts("10.96.0.0/12")
	k.endpoints.Store(true)
	n.awaitAdverts("10.96.0.0/12", "192.0.2.7/32")
}

// TestExplain checks the reasons that Explain returns for a Service that is unknown or has no host route.
func TestExplain(t *testing.T) {
	k := newKubeProxy(t)
	n := start(t, filepath.Join(t.TempDir(), "services.json"), k.URL+"/healthz")
	s := &model.Service{ID: model.ServiceID{Namespace: "shop", Name: "web"}, ClusterIPs: addrs("10.96.0.1")}
	expectReason := func(want string) {
		t.Helper()
		if r := n.Explain(s.ID); len(r) != 1 || r[0].Announced || len(r[0].Nodes) != 1 || !strings.Contains(r[0].Why, want) {
			t.Errorf("%+v, want %q", r, want)
		}
	}
	none := snapshot(nil)
	none.BGP = model.BGPConfig{}
	n.SetSnapshot(none)
	expectReason("BGPConfiguration default advertises no Services")
	n.SetSnapshot(snapshot(nil))
	expectReason("have not been read yet")
	n.InSync()
	expectReason("there is no Service shop/web")
	n.Set(s.ID, s)
	expectReason("the service proxy is not known to be healthy")
	k.healthy.Store(true)
	n.awaitAdverts("10.96.0.0/12", "192.0.2.0/24")
	expectReason("it is advertised as part of the range 10.96.0.0/12; connections fail because no node has a ready endpoint")
	s.Ready[0] = []string{"m"}
	n.Set(s.ID, s)
	if r := n.Explain(s.ID); r[0].Why != "it is advertised as part of the range 10.96.0.0/12" {
		t.Errorf("%+v", r)
	}
	n.Set(s.ID, &model.Service{ID: s.ID, ProxiedIPs: new(addrs("192.0.2.8"))})
	expectReason("ipMode: Proxy")
}
