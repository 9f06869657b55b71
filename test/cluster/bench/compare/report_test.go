package main

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/test/cluster/bench/requests"
)

// example has three pairs, and a round without a partner.
func example() *samples {
	adds := func(ms ...float64) *figures { return &figures{Samples: map[row][]float64{cniAdd: ms}} }
	return &samples{Commit: "abc", Setup: setup{Rest: time.Minute}, Rounds: map[string][]*figures{
		causewayName: {adds(1, 20, 900), adds(30), adds(10), adds(5000)},
		calicoName:   {adds(5), adds(10), adds(20)},
	}}
}

func TestTable(t *testing.T) {
	const want = "---|\n| ADD of the CNI chain, ms | 20.0 | 10.0 | **3.00** | 0.50–4.00 |\n\n"
	if got := example().table(); !strings.HasSuffix(got, want) || !strings.Contains(got, "-pairs 3 -rest 60s") {
		t.Errorf("got\n%swant 3 pairs and\n%s", got, want)
	}
}

func TestBreakdown(t *testing.T) {
	f := newFigures()
	get := requests.Request{User: requests.Agent, Verb: "get", Resource: "pods"}
	f.addRequests(restRequests, causewayName, []requests.Request{get, get,
		{User: requests.Agent, Verb: "get", URI: "/apis?timeout=5s"},
		{User: "system:serviceaccount:kube-system:node-controller", Verb: "get", Resource: "nodes"},
	}, func(requests.Request) float64 { return 0.5 })
	s := samples{Rounds: map[string][]*figures{causewayName: {f, f}}}
	const want = ":\n     0.5  causeway-agent get /apis\n     1.0  causeway-agent get pods\n\n"
	if got, total := s.breakdown(), f.Samples[restRequests][0]; !strings.HasSuffix(got, want) || total != 1.5 {
		t.Errorf("got %v and\n%swant 1.5 and%s", total, got, want)
	}
}

func TestPartInOnePair(t *testing.T) {
	s := example()
	s.Rounds[causewayName][0].add(uplinkBFD, 1)
	s.Rounds[calicoName][0].add(uplinkBFD, 125)
	if got, want := s.table(), "| 1.00 | 125 | **0.008** | one pair |"; !strings.Contains(got, want) {
		t.Errorf("got\n%swant %s", got, want)
	}
}

func TestRenewalsCountOnce(t *testing.T) {
	watch := func(seconds string, code int) requests.Request {
		return requests.Request{User: requests.Agent, Verb: "watch", URI: "/?timeoutSeconds=" + seconds, Code: code}
	}
	short, long, refused := watch("30", 200), watch("240", 200), watch("240", 404)
	f := newFigures()
	f.addRestRequests(causewayName, []requests.Request{short, short, refused}, []requests.Request{short, long}, 60)
	if counted, longTerm := f.Samples[restRequests][0], f.Samples[longTermRequests][0]; counted != 1.5 || longTerm != 1.625 {
		t.Errorf("got %v and %v, want 1.5 and 1.625", counted, longTerm)
	}
}

func TestResume(t *testing.T) {
	file, saved := filepath.Join(t.TempDir(), "new", "samples.json"), example()
	if err := saved.save(file); err != nil {
		t.Fatal(err)
	}
	same := samples{Commit: "abc-dirty", Setup: saved.Setup}
	if err := same.resume(file); err != nil || same.table() != saved.table() {
		t.Errorf("%v: got\n%s", err, same.table())
	}
	for _, other := range []samples{{Commit: "def", Setup: saved.Setup}, {Commit: "abc"}} {
		if other.resume(file) == nil {
			t.Error("resumed with another commit or setup")
		}
	}
}
