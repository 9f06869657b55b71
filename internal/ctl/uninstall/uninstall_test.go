package uninstall

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"sync"
	"testing"
	"time"

	"k8s.io/client-go/rest"
)

// apiServer has one object, the controller's Lease. It answers the first requests for each path with the statuses in
// failures. The status 0 closes the connection.
type apiServer struct {
	mu       sync.Mutex
	failures []int
	requests map[string]int
	deleted  bool
}

func (s *apiServer) fail(statuses ...int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.failures, s.requests = statuses, map[string]int{}
}

func (s *apiServer) leaseDeleted() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.deleted
}

func (s *apiServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if n := s.requests[r.URL.Path]; n < len(s.failures) {
		if s.requests[r.URL.Path]++; s.failures[n] == 0 {
			panic(http.ErrAbortHandler)
		}
		w.WriteHeader(s.failures[n])
		return
	}
	const lease = `{"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": {"name": "causeway-controller", "namespace": "kube-system"}}`
	w.Header().Set("Content-Type", "application/json")
	switch name := path.Base(r.URL.Path); {
	case name == "causeway-controller":
		s.deleted = s.deleted || r.Method == http.MethodDelete
		fmt.Fprint(w, lease)
	case name == "leases":
		fmt.Fprintf(w, `{"apiVersion": "meta.k8s.io/v1", "kind": "PartialObjectMetadataList", "items": [%s]}`, lease)
	case name == "selfsubjectaccessreviews":
		fmt.Fprint(w, `{"status": {"allowed": true}}`)
	case strings.Contains(r.Header.Get("Accept"), "PartialObjectMetadataList"):
		fmt.Fprint(w, `{"apiVersion": "meta.k8s.io/v1", "kind": "PartialObjectMetadataList"}`)
	case strings.HasSuffix(name, "s") && name != "ipamblocks":
		fmt.Fprint(w, `{}`) // an empty list of a built-in kind
	default:
		w.WriteHeader(http.StatusNotFound)
	}
}

// TestOutage checks that Run outlasts a restart of the API server, and stops at a refusal.
func TestOutage(t *testing.T) {
	for name, c := range map[string]struct {
		failures []int
		complete bool
	}{
		"restart": {[]int{0, http.StatusServiceUnavailable, http.StatusForbidden}, true},
		"refusal": {[]int{http.StatusForbidden}, false},
	} {
		t.Run(name, func(t *testing.T) {
			api := &apiServer{}
			server := httptest.NewServer(api)
			defer server.Close()
			var out strings.Builder
			cfg := Config{BackupDir: t.TempDir(), NodeTimeout: time.Minute, Poll: time.Millisecond, Out: &out}
			plan, err := Inspect(t.Context(), &rest.Config{Host: server.URL, QPS: -1}, cfg)
			if err != nil {
				t.Fatal(err)
			}
			api.fail(c.failures...)
			err = plan.Run(t.Context())
			retried := strings.Contains(out.String(), "retrying for up to")
			if (err == nil) != c.complete || api.leaseDeleted() != c.complete || retried != c.complete {
				t.Errorf("Lease deleted: %v, error: %v\n%s", api.leaseDeleted(), err, &out)
			}
		})
	}
}
