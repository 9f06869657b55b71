package calicoapi

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/rest"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
)

const group = "/apis/crd.projectcalico.org/v1"

// serve returns clients of a server with fixed bodies by path. All other paths have status 404.
func serve(t *testing.T, bodies map[string]string) *kubeapi.Clients {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if body, ok := bodies[r.URL.Path]; ok {
			_, _ = io.WriteString(w, body)
		} else {
			http.NotFound(w, r)
		}
	}))
	t.Cleanup(server.Close)
	clients, err := Clients(&rest.Config{Host: server.URL}, takeover.Calico{})
	if err != nil {
		t.Fatal(err)
	}
	return clients
}

// TestEmptyNeedsProof checks that only discovery can make a kind empty (I4).
func TestEmptyNeedsProof(t *testing.T) {
	const old, current = `{"resources":[{"name":"ippools"}]}`, `{"resources":[{"name":"ippools"},{"name":"tiers"}]}`
	for _, c := range []struct {
		name, resource string
		bodies         map[string]string
		empty          bool
	}{
		{"old Calico", "tiers", map[string]string{group: old}, true},
		{"a kind of Causeway alone", "bfdconfigurations", map[string]string{group: current}, true},
		{"a required kind", "globalnetworkpolicies", map[string]string{group: old}, false},
		{"a proxy without a backend", "tiers", nil, false},
		{"a starting server", "tiers", map[string]string{group: `{"resources":[]}`}, false},
		{"a CRD that is not served yet", "tiers", map[string]string{group: current}, false},
		{"a truncated list", "tiers", map[string]string{group + "/tiers": `{"metadata":{"resourceVersion":"5"},"items":[`}, false},
		{"no list", "felixconfigurations", map[string]string{group + "/felixconfigurations": `{}`}, false},
	} {
		list, err := serve(t, c.bodies).Metadata.Resource(v3.SchemeGroupVersion.WithResource(c.resource)).List(t.Context(), metav1.ListOptions{})
		if (err == nil) != c.empty || err == nil && len(list.Items) > 0 {
			t.Errorf("%s: %v, %v; want an empty list: %t", c.name, list, err, c.empty)
		}
	}
}

func TestOtherKindsAreReadOnly(t *testing.T) {
	err := serve(t, nil).V3.Delete().Resource("ippools").Name("p").Do(t.Context()).Error()
	if !apierrors.IsMethodNotSupported(err) {
		t.Errorf("deletion of an IPPool: %v", err)
	}
}

// TestImpliedInList covers the API servers that cannot stream a list.
func TestImpliedInList(t *testing.T) {
	clients := serve(t, map[string]string{group + "/felixconfigurations": `{"items":[],"metadata":{"resourceVersion":"5"}}`})
	list, err := kubeapi.NewResource[v3.FelixConfiguration, v3.FelixConfigurationList](clients.V3, "felixconfigurations", "").List(t.Context(), metav1.ListOptions{})
	if err != nil || len(list.Items) != 1 || list.Items[0].Name != "default" || list.Items[0].Spec.DefaultEndpointToHostAction != "Drop" {
		t.Errorf("%+v, %v", list, err)
	}
}

// TestSelectionEvents checks the events of a resumed watch while blocks enter and leave a node's selection.
func TestSelectionEvents(t *testing.T) {
	var stream strings.Builder
	for _, e := range []string{"ADDED a n2", "MODIFIED a n2", "MODIFIED a n1", "MODIFIED a n1", "MODIFIED a n2", "DELETED a n2", "MODIFIED b n2", "MODIFIED b n2", "DELETED c n1"} {
		f := strings.Fields(e)
		fmt.Fprintf(&stream, `{"type":%q,"object":{"metadata":{"name":%q},"spec":{"affinity":"host:%s"}}}`, f[0], f[1], f[2])
	}
	clients := serve(t, map[string]string{group + "/ipamblocks": stream.String()})
	w, err := kubeapi.NewResource[v3.IPAMBlock, v3.IPAMBlockList](clients.V3, "ipamblocks", "").Watch(t.Context(), metav1.ListOptions{FieldSelector: "spec.affinity=host:n1"})
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for e := range w.ResultChan() {
		got = append(got, fmt.Sprint(e.Type, " ", e.Object.(metav1.Object).GetName()))
	}
	if want := "[ADDED a MODIFIED a DELETED a DELETED b DELETED c]"; fmt.Sprint(got) != want {
		t.Errorf("%v, want %s", got, want)
	}
}

// TestToStored covers a typed client, which drops unknown fields, with and without Calico's cooldown.
func TestToStored(t *testing.T) {
	block := func(spec string) *unstructured.Unstructured {
		o, err := decode([]byte(`{"kind":"IPAMBlock","spec":{"cidr":"10.0.0.0/30",` + spec + `}}`))
		if err != nil {
			t.Fatal(err)
		}
		return o
	}
	const (
		released = `"releasedAt":"2026-01-01T00:00:00Z"`
		vm       = `{"handle_id":"vm","later":1}`
		rest     = `],"cidr":"10.0.0.0/30","later":1,"unallocated":`
	)
	for minor, want := range map[int]string{
		32: `{"allocations":[null,0,1,2],"attributes":[` + vm + `,{},{"handle_id":"stash"}` + rest + `[0]}`,
		33: `{"allocations":[0,1,2,3],"attributes":[{` + released + `},` + vm + `,{},{"handle_id":"stash"}` + rest + `[]}`,
	} {
		o := block(`"allocations":[0,1,2,3],"unallocated":[],"attributes":[{` + released + `},{"handle_id":"vm"},{"handle_id":"unknown"},{"handle_id":"stash",` + released + `}]`)
		err := toStored(o, block(`"later":1,"attributes":[`+vm+`,{}]`), minor)
		if got, _ := json.Marshal(o.Object["spec"]); err != nil || string(got) != want {
			t.Errorf("3.%d: %v\ngot  %s\nwant %s", minor, err, got, want)
		}
	}
}
