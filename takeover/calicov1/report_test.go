package calicov1

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/rest"

	"github.com/causeway-net/causeway/internal/datastore/kubeapi/builtin"
)

// TestReportUsesTheServersClock gives the API server, the copier and this process three different clocks.
func TestReportUsesTheServersClock(t *testing.T) {
	const lease = `{"kind": "Lease", "apiVersion": "coordination.k8s.io/v1", "spec": {"renewTime": %q},
"metadata": {"annotations": {%q: "[]"}, "managedFields": [{"manager": %q, "time": %q}]}}`
	for _, skew := range []time.Duration{-time.Hour, time.Hour} {
		for age, running := range map[time.Duration]bool{RenewInterval: true, time.Minute: false} {
			now := time.Now().Add(skew).UTC()
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				w.Header().Set("Date", now.Format(http.TimeFormat))
				w.Header().Set("Content-Type", "application/json")
				if strings.Contains(r.URL.Path, "/leases/") {
					fmt.Fprintf(w, lease, now.Add(skew).Format("2006-01-02T15:04:05.000000Z"), ProblemsAnnotation, Name, now.Add(-age).Format(time.RFC3339))
				} else {
					fmt.Fprint(w, `{"kind": "Deployment", "apiVersion": "apps/v1"}`)
				}
			}))
			client, err := builtin.New(&rest.Config{Host: server.URL}, http.DefaultClient)
			if err != nil {
				t.Fatal(err)
			}
			report, err := ReadReport(t.Context(), client, "kube-system")
			server.Close()
			if err != nil || report.Running != running || running != (len(report.Problems) == 0) {
				t.Errorf("skew %v, renewed %v ago: %+v, %v", skew, age, report, err)
			}
		}
	}
}
