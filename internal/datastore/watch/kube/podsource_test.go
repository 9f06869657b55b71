package kube

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/client-go/rest"

	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/datastore/podstream"
	"github.com/causeway-net/causeway/test/sandbox"
)

var eachSecond = sandbox.Wait{Timeout: time.Hour, Interval: time.Second}

// versionServer answers every request with an empty list at resourceVersion 100, but not before promptAt.
type versionServer struct{ promptAt time.Time }

func (v versionServer) RoundTrip(r *http.Request) (*http.Response, error) {
	if time.Now().Before(v.promptAt) {
		<-r.Context().Done()
		return nil, r.Context().Err()
	}
	return &http.Response{
		StatusCode: http.StatusOK, Header: http.Header{"Content-Type": {"application/json"}},
		Body: io.NopCloser(strings.NewReader(`{"apiVersion":"v1","kind":"PodList","metadata":{"resourceVersion":"100"}}`)),
	}, nil
}

// failedStream returns the source of an agent among 1,000 nodes whose stream has just failed.
func failedStream(t *testing.T, fault error, overload time.Duration) *podSource {
	r := newNodeRig(t, 1000)
	r.list(r.objects(0))
	var err error
	r.s.cfg.Clients, err = kubeapi.New(&rest.Config{Host: "http://127.0.0.1:1", Transport: versionServer{time.Now().Add(overload)}})
	r.must(err)
	r.s.addAnnounceKey(func([]byte) {})
	r.s.policy.pods = r.s.otherPods()
	p := r.s.policy.pods.podSource
	p.s, p.onChange = r.s, r.s.tellPending
	p.adopt(&podStream{table: podstream.NewTable(), version: 200})
	p.setFault(p.stream, fault)
	p.check()
	p.fault = fmt.Errorf("controller: %w", fault)
	return p
}

// TestFallbackTime checks when an agent without a current replica starts its watch. The agent's share of the spread is 5 s.
func TestFallbackTime(t *testing.T) {
	for _, tc := range []struct {
		name               string
		fault              error
		waitingPod, outage bool
		overload, seconds  int
	}{
		{name: "frozen", fault: errSilent, seconds: 25},
		{name: "frozen, and a pod waits", fault: errSilent, waitingPod: true, seconds: 0},
		{name: "frozen, and the API server is overloaded", fault: errSilent, overload: 31, seconds: 31},
		{name: "disconnected", fault: errDisconnected, seconds: 30},
		{name: "etcd stalls", fault: errDisconnected, overload: 61, seconds: 66},
		{name: "the API server stays slow", fault: errDisconnected, overload: 3600, seconds: 215},
		{name: "after an outage", fault: errDisconnected, outage: true, seconds: 215},
		{name: "listing", fault: errListing, seconds: 215},
		{name: "listing, and a pod waits", fault: errListing, waitingPod: true, seconds: 65},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p, start := failedStream(t, tc.fault, time.Duration(tc.overload)*time.Second), time.Now()
				p.s.nodes.hadOutage = tc.outage
				eachSecond.Until(t, "the watch starts", func() bool {
					if tc.waitingPod {
						p.s.urge()
					}
					if !p.s.behind(time.Now()) || !p.s.Status().PodsOutdated {
						t.Fatalf("after %v new pods do not wait, or the status omits the fault", time.Since(start))
					}
					return p.mustWatch(t.Context())
				})
				if got := int(time.Since(start).Seconds()); got != tc.seconds {
					t.Errorf("the watch starts after %d s, want %d", got, tc.seconds)
				}
			})
		})
	}
}

func TestKeepsReplica(t *testing.T) {
	for _, tc := range []struct {
		name               string
		fault              error
		waitingPod, outage bool
		seconds            int
	}{
		{name: "listing after an outage", fault: errListing, outage: true, seconds: 50},
		{name: "silent after an outage", fault: errSilent, outage: true, seconds: 50},
		{name: "the connection has ended", fault: io.EOF, outage: true},
		{name: "a pod waits", fault: errListing, outage: true, waitingPod: true},
		{name: "no outage", fault: errListing},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p, start := failedStream(t, tc.fault, 0), time.Now()
				if p.s.nodes.hadOutage = tc.outage; tc.waitingPod {
					p.s.urge()
				}
				eachSecond.Until(t, "the agent tries other replicas", func() bool { return !p.keepsReplica() })
				if got := int(time.Since(start).Seconds()); got != tc.seconds {
					t.Errorf("the agent keeps its replica for %d s, want %d", got, tc.seconds)
				}
			})
		})
	}
}

// A replica that freezes after it has recovered from an outage is replaced at once.
func TestRecoveredReplicaIsNotKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := failedStream(t, errDisconnected, 0)
		p.s.nodes.hadOutage = true
		time.Sleep(time.Second)
		p.endBatch(p.stream, podstream.Frame{State: podstream.Current, Version: 200})
		p.setFault(p.stream, errSilent)
		if p.keepsReplica() {
			t.Error("the agent keeps a frozen replica that was current after the outage")
		}
	})
}

// The time for which an agent keeps its replica does not count as the absence of the other replicas.
func TestFallbackAfterKeptReplica(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := failedStream(t, errSilent, 0)
		p.s.nodes.hadOutage = true
		eachSecond.Until(t, "the agent tries other replicas", func() bool {
			kept := p.keepsReplica()
			if kept {
				p.switchSource(t.Context(), streamAccess{})
			}
			return !kept
		})
		start := time.Now()
		eachSecond.Until(t, "the watch starts", func() bool { return p.mustWatch(t.Context()) })
		if got := int(time.Since(start).Seconds()); got != 24 {
			t.Errorf("the watch starts %d s after the first attempt, want 24", got)
		}
	})
}

func TestDetectRestore(t *testing.T) {
	p := failedStream(t, errOlder, 0)
	for before, want := range map[uint64]uint64{200: 100, 50: 50} {
		p.version = before
		if p.detectRestore(t.Context()); p.version != want {
			t.Errorf("version %d became %d, want %d", before, p.version, want)
		}
	}
}
