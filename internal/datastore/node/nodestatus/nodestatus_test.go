package nodestatus

import (
	"errors"
	"log/slog"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
)

// TestDue checks that an object is due when it is new, when its spec changes and once per period, but not after its
// own status update.
func TestDue(t *testing.T) {
	clients, err := kubeapi.New(&rest.Config{Host: "http://127.0.0.1:1"}) // nothing is sent
	if err != nil {
		t.Fatal(err)
	}
	r := New(Config{Clients: clients, Node: "n1", Log: slog.New(slog.DiscardHandler)})
	object := func(uid string, generation int64) *metav1.PartialObjectMetadata {
		return &metav1.PartialObjectMetadata{ObjectMeta: metav1.ObjectMeta{Name: "a", UID: types.UID(uid), Generation: generation}}
	}
	now := time.Now().Add(time.Second) // later than the times that schedule records
	due := func(at time.Time, want bool) *request {
		t.Helper()
		q := r.due(at)["a"]
		if (q != nil) != want {
			t.Errorf("due: %v", q != nil)
		}
		return q
	}
	period := func(s uint32) *v3.CalicoNodeStatusSpec { return &v3.CalicoNodeStatusSpec{UpdatePeriodSeconds: &s} }

	r.schedule(object("1", 1))
	q := due(now, true)
	q.spec = period(10)
	r.reschedule("a", q, nil, now)
	r.schedule(object("1", 1)) // the event for our own status update
	due(now.Add(9*time.Second), false)
	due(now.Add(10*time.Second), true)
	if next := r.next(); !next.Equal(now.Add(10 * time.Second)) {
		t.Errorf("next: %v", next)
	}

	r.schedule(object("1", 2)) // the spec changes during an update
	r.reschedule("a", q, nil, now)
	q = due(now, true)
	q.spec = period(0)
	r.reschedule("a", q, errors.New("away"), now)
	due(now, false)
	due(now.Add(time.Second), true)
	r.reschedule("a", q, ErrStarting, now)
	due(now.Add(time.Second), true)
	r.reschedule("a", q, nil, now)
	due(now.Add(24*time.Hour), false)
	if !r.next().IsZero() {
		t.Error("something is due")
	}

	r.schedule(object("2", 1))
	due(now, true)
	r.forget(object("2", 1))
	due(now, false)
}
