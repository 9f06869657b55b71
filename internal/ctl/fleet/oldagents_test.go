package fleet

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"k8s.io/client-go/rest"

	"github.com/causeway-net/causeway/internal/status"
)

func TestOldAgents(t *testing.T) {
	mux := http.NewServeMux()
	mux.HandleFunc("/apis/projectcalico.org/v3/networkpolicies", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, `{"apiVersion": "projectcalico.org/v3", "kind": "NetworkPolicyList", "items": [
			{"metadata": {"namespace": "shop", "name": "db"}, "spec": {"egress": [{"action": "Allow"}]}},
			{"metadata": {"namespace": "shop", "name": "web"}, "spec": {"egress": [{}, {"destination": {"domains": ["example.org"]}}]}}]}`)
	})
	server := httptest.NewServer(mux)
	defer server.Close()
	api := &rest.Config{Host: server.URL}

	var old OldAgents
	old.Add("n1", &status.Status{Policy: status.Policy{Backend: "nftables", DNSNames: true}})
	if got := old.Problems(t.Context(), api); got != nil {
		t.Errorf("without an old agent: %v", got)
	}
	old.Add("n2", &status.Status{Policy: status.Policy{Backend: "nftables"}})
	got := old.Problems(t.Context(), api)
	if len(got) != 2 || !strings.Contains(got[0].Message, "cannot be listed") ||
		got[1].Object.Name != "web" || got[1].Field != ".spec.egress[1].destination.domains" || !strings.Contains(got[1].Message, "(n2)") {
		t.Errorf("with an old agent: %v", got)
	}
}
