package limits

import (
	"strings"
	"testing"

	"github.com/causeway-net/causeway/internal/model"
)

// TestCalicoQdiscs starts with the qdiscs and the ifb device that Calico's Felix creates for a limited pod.
func TestCalicoQdiscs(t *testing.T) {
	r := newRig(t)
	r.listen(r.other)
	inNode := func(script string) string { return sh(t, "ip netns exec "+r.node+" sh -ec '"+script+"'") }
	inNode(`ip link add bwcali0123abcde up type ifb
		tc qdisc add dev bwcali0123abcde root handle 1: tbf rate 1gbit burst 1mb latency 25ms
		tc qdisc add dev cali1 root handle 1: tbf rate 1gbit burst 1mb latency 25ms
		tc qdisc add dev cali1 ingress
		tc filter add dev cali1 parent ffff: prio 1 u32 match u32 0 0 action mirred egress redirect dev bwcali0123abcde`)

	// Felix also applies kubernetes.io/egress-bandwidth, for which Causeway has no limit.
	r.limit(map[string]model.Limits{})
	r.send(r.pod, "10.0.1.2", 1000)
	if qdiscs := inNode("tc qdisc"); strings.Count(qdiscs, "tbf 1:") != 2 {
		t.Errorf("Calico's limits were removed:\n%s", qdiscs)
	}

	limit := model.Limit{Rate: 1e9, Burst: 8e6}
	r.limit(map[string]model.Limits{"cali1": {Ingress: limit, Egress: limit}})
	r.send(r.pod, "10.0.1.2", 1000)
	if state := inNode("tc qdisc; ip link"); strings.Count(state, "tbf ca11:") != 2 || strings.Contains(state, "bwcali0123abcde") {
		t.Errorf("Calico's limits were not replaced:\n%s", state)
	}
}
