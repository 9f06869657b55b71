package source

import (
	"strings"
	"testing"

	"github.com/causeway-net/causeway/internal/datastore/watch/kube"
)

// TestWatchError checks that a kind whose CRD is not installed is not an error of the datastore.
func TestWatchError(t *testing.T) {
	optional := kube.WatchStatus{Name: "bgpfilters", Failing: "not found"}
	needed := kube.WatchStatus{Name: "nodes", Needed: true, Failing: "connection refused"}
	for name, c := range map[string]struct {
		st   kube.Status
		want string
	}{
		"starting":               {kube.Status{Answering: true}, "initial sync"},
		"healthy":                {kube.Status{Synced: true, Answering: true, Watches: []kube.WatchStatus{optional}}, ""},
		"a required watch fails": {kube.Status{Synced: true, Answering: true, Watches: []kube.WatchStatus{optional, needed}}, "the watch of nodes fails: connection refused"},
		"unreachable":            {kube.Status{Synced: true, Watches: []kube.WatchStatus{optional, needed}}, "2 watches fail"},
	} {
		err := watchError(c.st)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
}
