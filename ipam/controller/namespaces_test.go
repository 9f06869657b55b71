package controller

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/rest"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi/builtin"
)

// namespaceServer serves the Namespace "ns" with the label team. It refuses all requests if team is empty.
func namespaceServer(t *testing.T, team string) *builtin.Client {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if team == "" || r.URL.Path != "/api/v1/namespaces/ns" {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "ns", "labels": {"team": %q}}}`, team)
	}))
	t.Cleanup(server.Close)
	client, err := builtin.New(&rest.Config{Host: server.URL}, server.Client())
	if err != nil {
		t.Fatal(err)
	}
	return client
}

func TestPoolsOfANamespace(t *testing.T) {
	reserved, open := lbPool("a-reserved", "192.0.2.0/26", 26), lbPool("open", "192.0.2.64/26", 26)
	reserved.Spec.NamespaceSelector = "team == 'shop'"
	both := []*v3.IPPool{reserved, open}
	for name, c := range map[string]struct {
		team  string // the label of the Namespace; empty: it cannot be read
		svc   *corev1.Service
		pools []*v3.IPPool
		want  string // the address, or a part of the error
	}{
		"selected":                  {"shop", testService("4"), both, "192.0.2.1"},
		"not selected":              {"guest", testService("4"), both, "192.0.2.64"},
		"a selecting pool is first": {"shop", testService("4"), []*v3.IPPool{reserved, lbPool("a", "192.0.2.128/26", 26)}, "192.0.2.1"},
		"MetalLB's pool, selected":  {"shop", testService("4", "metallb.io/address-pool=a-reserved"), both, "192.0.2.1"},
		"MetalLB's pool":            {"guest", testService("4", "metallb.io/address-pool=a-reserved"), both, "a-reserved has .spec.namespaceSelector"},
		"MetalLB's address":         {"guest", testService("4", "metallb.io/loadBalancerIPs=192.0.2.9"), both, "a-reserved has .spec.namespaceSelector"},
		"no other pool":             {"guest", testService("4"), both[:1], "a-reserved has .spec.namespaceSelector"},
		"unreadable":                {"", testService("4"), both, "cannot read Namespace ns"},
		"no selector, not read":     {"", testService("4"), both[1:], "192.0.2.64"},
		"a named pool overrides":    {"guest", testService("4", `ipv4pools=["a-reserved"]`), both, "192.0.2.1"},
		"a named address does too":  {"guest", specified("4", "192.0.2.9"), both, "192.0.2.9"},
	} {
		a := &assigner{core: namespaceServer(t, c.team)}
		v := newView(c.pools, nil, nil)
		var got choice
		w, err := requestOf(c.svc).missing(v, corev1.IPv4Protocol)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		w, err = a.forNamespace(t.Context(), w, "ns")
		if err == nil {
			got, err = chooseFor(w, v, nil)
		}
		want, _ := netip.ParseAddr(c.want)
		if got.addr != want || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %s and %v, want %s", name, got.addr, err, c.want)
		}
	}
}
