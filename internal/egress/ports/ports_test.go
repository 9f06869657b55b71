package ports

import (
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/causeway-net/causeway/test/sandbox"
)

func TestParse(t *testing.T) {
	c := Claim{Active: Range{32768, 32768}, Requested: Range{1024, 64}, Retired: slices.Repeat([]Range{{16384, 16384}}, maxRetired+1)}
	if got, err := Parse(c.String()); err != nil || !reflect.DeepEqual(got, c) || len(c.String()) > 256 {
		t.Errorf("%s: %v, %v", c, got, err)
	}
	for _, text := range []string{"x", "active=0-1023", "active=1024-1100", "active=1088-1215", "active=65536-65599", "active=2048-1024", "used=1024-2047", "active=1024-2047,", "active=1024-99999999999999999999"} {
		if got, err := Parse(text); err == nil {
			t.Errorf("%q gives %v", text, got)
		}
	}
}

// TestRandomWalk lets nodes claim, grow and release ranges while each reads the datastore with its own delay. No two confirmed
// ranges may ever overlap, and in the end each node has a range.
func TestRandomWalk(t *testing.T) {
	seed := sandbox.Seed()
	t.Log("seed", seed)
	r := rand.New(rand.NewPCG(seed, 0))
	for _, nodes := range []int{2, 5, 40, 200} {
		history := [][]Claim{make([]Claim, nodes)}
		read, written := make([]int, nodes), make([]int, nodes) // indexes of history
		step := func(i int, d Demand) {
			if read[i] < written[i] {
				return
			}
			own, others := history[read[i]][i], slices.Delete(slices.Clone(history[read[i]]), i, i+1)
			if d.Usage.Active, d.Usage.Retired = own.Active, own.Retired; r.IntN(10) == 0 && d.Usage.Busiest != nil {
				d.Usage.Busiest[own.Active] = own.Active.Size
			}
			now := slices.Clone(history[len(history)-1])
			now[i] = Next(own, others, d)
			history, written[i] = append(history, now), len(history)
			if kept := now[i].Without(slices.Delete(slices.Clone(now), i, i+1)); kept.String() != now[i].String() {
				t.Fatalf("%d nodes: %s overlaps another claim of %v", nodes, now[i], now)
			}
		}
		for range 3000 {
			i := r.IntN(nodes)
			read[i] += r.IntN(len(history) - read[i])
			step(i, Demand{Needed: r.IntN(5) > 0, Usage: Usage{Busiest: map[Range]int{}}})
		}
		for range 10 {
			for i := range nodes {
				read[i] = len(history) - 1
				step(i, Demand{Needed: true})
			}
		}
		if i := slices.IndexFunc(history[len(history)-1], func(c Claim) bool { return c.Active.Size == 0 }); i >= 0 {
			t.Errorf("node %d of %d has no range: %v", i, nodes, history[len(history)-1])
		}
	}
}

// TestGrowingCluster adds nodes one by one. No range can shrink or be released, because all have connections.
func TestGrowingCluster(t *testing.T) {
	var all []Claim
	for n := 1; n <= 120; n++ {
		d := Demand{Needed: true}
		c := Next(Next(Claim{}, all, d), all, d)
		if want := min(floorPower(budget/n), maxShare); c.Active.Size < MinSize || n <= 4 && c.Active.Size != want {
			t.Fatalf("node %d has the claim %s", n, c)
		}
		all = append(all, c)
	}
}

func TestRelease(t *testing.T) {
	a, b := Range{1024, 1024}, Range{2048, 1024}
	own := Claim{Active: a, Retired: []Range{b}}
	for _, c := range []struct {
		d    Demand
		want string
	}{
		{Demand{}, own.String()}, // not counted yet
		{Demand{Usage: Usage{Active: a, Retired: []Range{b}, Busiest: map[Range]int{b: 1}}}, own.String()},
		{Demand{Needed: true, Usage: Usage{Active: b}}, own.String()}, // the kernel still used b
		{Demand{Needed: true, Usage: Usage{Active: a, Retired: []Range{b}}}, "active=1024-2047"},
		{Demand{Usage: Usage{Active: a, Retired: []Range{b}}}, "retired=1024-2047"},
	} {
		if got := Next(own, nil, c.d).String(); got != c.want {
			t.Errorf("%+v: %s, want %s", c.d, got, c.want)
		}
	}
}
