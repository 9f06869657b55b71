package explain

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
)

// TestAmbientMesh checks which port a connection of a pod in Istio's ambient mesh uses. Policy allows only one port.
func TestAmbientMesh(t *testing.T) {
	for _, c := range []struct {
		name        string
		ambient     []string // nodes whose pod is in the mesh
		unreachable bool     // n2
		allowed     uint16
		want        Verdict
		says        string
	}{
		{"both ends", []string{"n1", "n2"}, false, hbonePort, Passes, "policy sees that port instead of 80"},
		{"both ends, the server's port", []string{"n1", "n2"}, false, 80, Stops, "policy sees that port instead of 80"},
		{"only the client", []string{"n1"}, false, 80, Passes, ""},
		{"only the server", []string{"n2"}, false, hbonePort, Stops, ""},
		{"the server is unknown", []string{"n1"}, true, hbonePort, Unknown, "if 10.1.2.1 is an ambient pod"},
		{"no port is allowed", []string{"n1"}, true, 1, Stops, ""},
	} {
		w := &world{change: func(node string, q HopRequest, h *Hop) {
			in := slices.Contains(c.ambient, node)
			h.Ambient = Ambient{From: in && node == "n1", To: in && node == "n2", ToPool: true}
			if !q.Reply && q.Port != c.allowed {
				h.Stop(PlacePolicy, "", "denied")
			}
			if c.unreachable && node == "n2" {
				h.Node = ""
			}
		}}
		a, err := Follow(t.Context(), w, "n1", ping("10.1.1.1", "10.1.2.1"))
		if err != nil {
			t.Fatal(err)
		}
		if text := fmt.Sprint(a.Text()); a.Verdict != c.want || !strings.Contains(text, c.says) || c.says == "" && strings.Contains(text, "ambient") {
			t.Errorf("%s: want %s and %q: %s", c.name, c.want, c.says, text)
		}
	}
}

// TestSidecarsBesideAmbientPods checks the port of a connection in a mesh that has both kinds of pods.
func TestSidecarsBesideAmbientPods(t *testing.T) {
	const pod, service = "10.1.2.1", "10.96.0.1"
	for _, c := range []struct {
		name           string
		client, server Ambient
		to             string
		want           uint16
	}{
		{"ambient to sidecar", Ambient{From: true, ToPool: true}, Ambient{ToSidecar: true}, pod, hbonePort},
		{"sidecar to an ambient Service", Ambient{FromSidecar: true}, Ambient{To: true}, service, hbonePort},
		{"sidecar to an ambient pod", Ambient{FromSidecar: true}, Ambient{To: true}, pod, 80},
		{"sidecar to sidecar", Ambient{FromSidecar: true}, Ambient{ToSidecar: true}, service, 80},
		{"ambient to a cluster IP", Ambient{From: true}, Ambient{To: true}, service, hbonePort},
		{"ambient to a LoadBalancer address", Ambient{From: true, ToPool: true, ToExternal: true}, Ambient{To: true}, service, 80},
		{"sidecar to an external IP", Ambient{FromSidecar: true, ToExternal: true}, Ambient{To: true}, service, 80},
	} {
		w := &world{change: func(node string, q HopRequest, h *Hop) {
			h.Ambient = map[string]Ambient{"n1": c.client, "n2": c.server}[node]
			if q.To.String() == service {
				h.Backends = []netip.AddrPort{netip.MustParseAddrPort(pod + ":80")}
			}
		}}
		a, err := Follow(t.Context(), w, "n1", ping("10.1.1.1", c.to))
		if err != nil {
			t.Fatal(err)
		}
		if got := a.Trips[0].Request.Port; got != c.want {
			t.Errorf("%s: port %d, want %d", c.name, got, c.want)
		}
	}
}

// TestMeshPodToItself checks that policy does not apply if a pod's proxy selects that pod as the backend.
func TestMeshPodToItself(t *testing.T) {
	const pod, service = "10.1.1.1", "10.96.0.1"
	for client, want := range map[Ambient]Verdict{
		{From: true}: Passes, {FromSidecar: true}: Passes, {From: true, ToExternal: true}: Stops, {}: Stops,
	} {
		w := &world{change: func(_ string, q HopRequest, h *Hop) {
			h.Ambient = client
			if q.To.String() == service {
				h.Backends = []netip.AddrPort{netip.MustParseAddrPort(pod + ":80")}
			} else {
				h.Stop(PlacePolicy, "", "denied")
			}
		}}
		a, err := Follow(t.Context(), w, "n1", ping(pod, service))
		if err != nil {
			t.Fatal(err)
		}
		if a.Verdict != want {
			t.Errorf("%+v: want %s: %v", client, want, a.Text())
		}
	}
}

// TestUntrackedService checks a Service's address at which the client's node answers, as with NodeLocal DNSCache.
func TestUntrackedService(t *testing.T) {
	w := &world{change: func(_ string, _ HopRequest, h *Hop) { h.Untracked, h.End, h.Next = true, "node n1", nil }}
	a, err := Follow(t.Context(), w, "n1", ping("10.1.1.1", "10.96.0.10"))
	if err != nil {
		t.Fatal(err)
	}
	if a.checkService("n1", Place{Name: "Service kube-system/kube-dns", Unserved: &Step{Verdict: Stops}}); a.Verdict != Passes {
		t.Errorf("want %s: %v", Passes, a.Text())
	}
}
