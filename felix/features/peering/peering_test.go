package peering

import (
	"log/slog"
	"net/netip"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/felix/features"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/test/sandbox"
)

func run(t *testing.T, commands ...string) string {
	t.Helper()
	var all strings.Builder
	for _, c := range commands {
		out, err := exec.Command("ip", strings.Fields(c)...).CombinedOutput()
		if err != nil {
			t.Fatalf("ip %s: %v\n%s", c, err, out)
		}
		all.Write(out)
	}
	return all.String()
}

func at(link, addr string) model.LinkAddr {
	return model.LinkAddr{Link: link, Addr: netip.MustParseAddr(addr)}
}

// TestAddresses applies a sequence of states to a real kernel. Foreign addresses must remain, and the host's source
// address for packets to the pod must not change.
func TestAddresses(t *testing.T) {
	sandbox.Unshare(t)
	run(t, "link set lo up", "address add 192.0.2.1/32 dev lo", "-6 address add 2001:db8::1/128 dev lo",
		"link add cali1 type veth peer name p1", "link add cali2 type veth peer name p2", "link add eth0 type veth peer name p3")
	for _, l := range []string{"cali1", "cali2", "eth0", "p1", "p2", "p3"} {
		run(t, "link set "+l+" up")
	}
	run(t, "route add 10.244.0.5/32 dev cali1", "-6 route add fd00:244::5/128 dev cali1",
		"address add 10.9.9.9/32 dev cali2", "address add 169.254.0.179/32 dev eth0 scope host")
	x := New(features.Env{Log: slog.New(slog.DiscardHandler)})
	defer x.watcher.Stop()
	if err := x.apply(t.Context(), true); err != nil {
		t.Fatal(err)
	}
	both := []model.LinkAddr{at("cali1", "169.254.0.179"), at("cali1", "fd00:179::1"), at("cali2", "169.254.0.179")}
	kept := []model.LinkAddr{both[0], both[2]} // removing a link's last IPv4 address would delete its routes
	for i, c := range []struct{ set, want []model.LinkAddr }{
		{both, both}, {both[:1], kept}, {nil, kept}, {both, both},
		{[]model.LinkAddr{at("cali1", "169.254.0.180")}, []model.LinkAddr{at("cali1", "169.254.0.180"), both[2]}}, {both, both},
	} {
		x.SetAddresses(append(slices.Clone(c.set), at("cali9", "169.254.0.179"))) // cali9 does not exist
		for range 2 {
			if err := x.apply(t.Context(), false); err != nil {
				t.Fatal(err)
			}
			if _, have, err := read(); err != nil || !slices.Equal(have, c.want) {
				t.Fatalf("state %d: %v, %v, want %v", i, have, err, c.want)
			}
		}
		for to, from := range map[string]string{"10.244.0.5": "src 192.0.2.1", "fd00:244::5": "src 2001:db8::1"} {
			if out := run(t, "route get "+to); !strings.Contains(out, from) {
				t.Errorf("state %d: the source address for packets to the pod changed: %s", i, out)
			}
		}
	}
	if out := run(t, "address show"); !strings.Contains(out, "10.9.9.9/32") || strings.Count(out, "169.254.0.179/32") != 3 {
		t.Errorf("foreign addresses were removed:\n%s", out)
	}
}

func route(p string, hops ...string) model.Route {
	r := model.Route{Prefix: netip.MustParsePrefix(p)}
	for _, h := range hops {
		r.NextHops = append(r.NextHops, model.NextHop{Addr: netip.MustParseAddr(h)})
	}
	return r
}

// TestSources checks that a pod is granted the prefixes that it advertises until it withdraws them, and that the grants
// survive an agent restart.
func TestSources(t *testing.T) {
	have := map[string]string{}
	grant := func(link string, nets []netip.Prefix) {
		var out []string
		for _, n := range nets {
			out = append(out, n.String())
		}
		if have[link] = strings.Join(out, " "); len(nets) == 0 {
			delete(have, link)
		}
	}
	path := filepath.Join(t.TempDir(), "pod-routes")
	s := NewSources(slog.New(slog.DiscardHandler), path, grant)
	expect := func(what string, want map[string]string) {
		t.Helper()
		if !reflect.DeepEqual(have, want) {
			t.Errorf("%s: %v, want %v", what, have, want)
		}
	}
	s.Update(model.RouteUpdate{Set: []model.Route{route("10.123.0.0/26", "10.244.0.5")}})
	expect("no pod is a peer", map[string]string{})
	s.SetPods(map[netip.Addr]string{netip.MustParseAddr("10.244.0.5"): "cali1", netip.MustParseAddr("10.244.0.6"): "cali2"})
	s.Update(model.RouteUpdate{Set: []model.Route{route("10.123.0.0/26", "10.244.0.5"), route("10.123.1.0/26", "10.244.0.5", "10.244.0.6"), route("10.0.0.0/8", "192.0.2.1")}})
	expect("routes of pods and a router", map[string]string{"cali1": "10.123.0.0/26 10.123.1.0/26", "cali2": "10.123.1.0/26"})

	clear(have)
	s = NewSources(slog.New(slog.DiscardHandler), path, grant)
	expect("after a restart", map[string]string{"cali1": "10.123.0.0/26 10.123.1.0/26", "cali2": "10.123.1.0/26"})
	s.SetPods(map[netip.Addr]string{netip.MustParseAddr("10.244.0.5"): "cali1"})
	s.Replace([]model.Route{route("10.123.0.0/26", "10.244.0.5"), route("10.123.1.0/26", "192.0.2.1")})
	expect("after the routes are learned again", map[string]string{"cali1": "10.123.0.0/26"})
	s.SetPods(nil)
	s.Update(model.RouteUpdate{Delete: []netip.Prefix{netip.MustParsePrefix("10.123.0.0/26")}})
	expect("after the session", map[string]string{})
	NewSources(slog.New(slog.DiscardHandler), path, grant)
	expect("after a second restart", map[string]string{})
}
