package services

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/causeway-net/causeway/internal/model"
)

// healthBody returns a kube-proxy health response with the given per-family entries.
func healthBody(eligible bool, families ...string) string {
	status := strings.Join(families, ",")
	return fmt.Sprintf(`{"lastUpdated":"2026-01-01T00:01:00Z","currentTime":"2026-01-01T00:01:00Z","nodeEligible":%t,"healthy":%t,"status":{%s}}`,
		eligible, !strings.Contains(status, "false"), status)
}

// olderHealthBody returns the health response of kube-proxy 1.31 and 1.32.
func olderHealthBody(eligible bool) string {
	return fmt.Sprintf(`{"lastUpdated": "2026-01-01 00:01:00 +0000 UTC","currentTime": "2026-01-01 00:01:00 +0000 UTC", "nodeEligible": %t}`, eligible)
}

func familyBody(family string, second int, healthy bool) string {
	return fmt.Sprintf(`%q:{"lastUpdated":"2026-01-01T00:00:%02dZ","healthy":%t}`, family, second, healthy)
}

// healthServer serves the stored body, with status 503 if it contains a false value.
func healthServer(t *testing.T, body *atomic.Value) *httptest.Server {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		text := body.Load().(string)
		if r.URL.Path == "/livez" {
			text = strings.Replace(text, `, "nodeEligible": false`, "", 1)
		}
		if strings.Contains(text, "false") {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		fmt.Fprint(w, text)
	}))
	t.Cleanup(s.Close)
	return s
}

func TestProxyHealth(t *testing.T) {
	v4 := func(second int) string { return familyBody("IPv4", second, true) }
	const restart = "restart"
	for _, c := range []struct {
		name   string
		rules  bool
		bodies []string
		want   [2]serving
	}{
		{"starting", false, []string{healthBody(true)}, [2]serving{}},
		{"no rules yet", false, []string{healthBody(true), healthBody(true, v4(1)), healthBody(true, v4(1))}, [2]serving{}},
		{"restarted without a sync", false, []string{healthBody(true, v4(1)), restart, healthBody(true, v4(2))}, [2]serving{}},
		{"a sync is observed", false, []string{healthBody(true, v4(1)), healthBody(true, v4(2))}, [2]serving{servesAll}},
		{"rules in the kernel", true, []string{healthBody(true, v4(1), familyBody("IPv6", 1, true))}, [2]serving{servesAll, servesAll}},
		{"one family fails", true, []string{healthBody(true, v4(1), familyBody("IPv6", 1, false))}, [2]serving{servesAll}},
		{"marked for deletion", true, []string{healthBody(false, v4(1))}, [2]serving{servesLocal}},
		{"1.31 without rules", false, []string{olderHealthBody(true), olderHealthBody(true)}, [2]serving{}},
		{"1.31 with rules", true, []string{olderHealthBody(true)}, [2]serving{servesAll, servesAll}},
		{"1.31 marked for deletion", true, []string{olderHealthBody(false)}, [2]serving{servesLocal, servesLocal}},
		{"another proxy", false, []string{`{"lastUpdated":"2026-01-01 00:00:00"}`}, [2]serving{servesAll, servesAll}},
		{"another proxy fails", true, []string{"ok: false"}, [2]serving{}},
	} {
		var body atomic.Value
		server := healthServer(t, &body)
		p := newProxy(server.URL + "/healthz")
		p.grace = 1 << 60
		p.hasRules = func(context.Context, bool) (bool, error) { return c.rules, nil }
		for _, text := range c.bodies {
			if text == restart {
				server.CloseClientConnections()
				p.client.CloseIdleConnections()
				continue
			}
			body.Store(text)
			p.probe(t.Context(), [2]bool{true, true})
		}
		if got := p.serves(); got != c.want {
			t.Errorf("%s: serves %v, want %v; %s", c.name, got, c.want, p.problem(0))
		}
	}
}

// TestMarkedForDeletion checks that a node that is marked for deletion withdraws the ranges and keeps its Local
// Services.
func TestMarkedForDeletion(t *testing.T) {
	var body atomic.Value
	body.Store(healthBody(true, familyBody("IPv4", 1, true)))
	n := startWith(t, Config{Health: healthServer(t, &body).URL, HasRules: func(context.Context, bool) (bool, error) { return true, nil }})
	n.SetSnapshot(snapshot(nil))
	s := local("web", 0, "n")
	n.Set(s.ID, s)
	n.InSync()
	n.awaitAdverts("10.96.0.0/12", "192.0.2.0/24", "192.0.2.7/32")
	body.Store(healthBody(false, familyBody("IPv4", 1, true)))
	n.awaitAdverts("192.0.2.7/32")
	if w := n.Status().Faults.Messages(); len(w) != 1 || !strings.Contains(w[0], "marked for deletion") {
		t.Errorf("warnings %q", w)
	}
}

// TestHealthPortAddress checks that healthCheckNodePort is found if kube-proxy listens on only one address of the node.
func TestHealthPortAddress(t *testing.T) {
	for _, internal := range []bool{true, false} {
		k := newKubeProxy(t) // has no endpoints, and holds the port at 127.0.0.1
		k.healthy.Store(true)
		other := netip.MustParseAddr("127.0.0.2")
		l, err := net.Listen("tcp", netip.AddrPortFrom(other, k.port).String())
		if err != nil {
			t.Fatal(err)
		}
		server := &httptest.Server{Listener: l, Config: &http.Server{Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})}}
		server.Start()
		t.Cleanup(server.Close)
		cfg, snap := Config{Health: k.URL + "/healthz"}, snapshot(nil)
		if internal {
			snap.Nodes = []model.Node{{Name: "n", InternalIPs: []netip.Addr{other}}}
		} else {
			cfg.Addresses = func() map[string][]netip.Addr { return map[string][]netip.Addr{"eth2": {other}} }
		}
		n := startWith(t, cfg)
		n.SetSnapshot(snap)
		s := local("web", k.port, "n")
		n.Set(s.ID, s)
		n.InSync()
		n.awaitAdverts("10.96.0.0/12", "192.0.2.0/24", "192.0.2.7/32")
	}
}
