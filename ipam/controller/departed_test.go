package controller

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/ipam"
	"github.com/causeway-net/causeway/ipam/kube"
	"github.com/causeway-net/causeway/ipam/manifest"
	"github.com/causeway-net/causeway/test/sandbox"
)

var t0 = time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC)

// testBlock builds a block from one word per slot. "-" is a free slot, "n" is in node n's stash, and "n~" is n's
// VXLAN tunnel address. "n/p" was allocated to pod p on node n at t0, and "n/p@1h" one hour later. "!x" has the
// handle x and no attributes.
func testBlock(owner string, words string) *ipam.Block {
	b := ipam.NewBlock(netip.MustParsePrefix("10.0.0.0/29"), owner, t0)
	if owner == "" {
		b.Affinity, b.ClaimTime = "", time.Time{}
	}
	for i, w := range strings.Fields(words) {
		node, pod, isPod := strings.Cut(w, "/")
		switch {
		case w == "-":
		case strings.HasPrefix(w, "!"):
			take(b, i, w[1:], nil)
		case strings.HasSuffix(w, "~"):
			node := strings.TrimSuffix(w, "~")
			take(b, i, ipam.TunnelHandle(model.TunnelVXLAN4, node), map[string]string{ipam.AttrNode: node, ipam.AttrType: "vxlanTunnelAddress"})
		case !isPod:
			take(b, i, ipam.StashPrefix+node, map[string]string{ipam.AttrNode: node})
		default:
			pod, after, _ := strings.Cut(pod, "@")
			d, _ := time.ParseDuration(after)
			take(b, i, "net."+pod, map[string]string{
				ipam.AttrNode: node, ipam.AttrPod: pod, ipam.AttrNamespace: "ns", ipam.AttrTimestamp: t0.Add(d).String(),
			})
		}
	}
	return b
}

// text formats a block in testBlock's notation, without times.
func text(b *ipam.Block) string {
	out := []string{b.Node() + ":"}
	for _, s := range b.Slots {
		switch {
		case s.Handle == "":
			out = append(out, "-")
		case s.Attrs == nil:
			out = append(out, "!"+s.Handle)
		case s.Attrs[ipam.AttrType] == "vxlanTunnelAddress":
			out = append(out, s.Attrs[ipam.AttrNode]+"~")
		case s.Attrs[ipam.AttrPod] == "":
			out = append(out, s.Attrs[ipam.AttrNode])
		default:
			out = append(out, s.Attrs[ipam.AttrNode]+"/"+s.Attrs[ipam.AttrPod])
		}
	}
	return strings.TrimRight(strings.Join(out, " "), " -")
}

func pods(specs ...string) claims {
	var list []corev1.Pod
	for _, s := range specs {
		name, ip, _ := strings.Cut(s, "=")
		p := corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: name, Namespace: "ns"}, Status: corev1.PodStatus{PodIPs: []corev1.PodIP{{IP: ip}}}}
		if strings.HasSuffix(ip, "!") {
			p.Status.PodIPs[0].IP, p.Status.Phase = strings.TrimSuffix(ip, "!"), corev1.PodSucceeded
		}
		list = append(list, p)
	}
	return claimsOf(list)
}

func TestSweep(t *testing.T) {
	for name, tc := range map[string]struct {
		owner, slots string
		c            claims
		want         string // empty: unchanged
		held         int
	}{
		"a block of a node that is gone":                  {"a", "a a/p -", claims{}, ":", 0},
		"an empty one":                                    {"a", "", claims{}, ":", 0},
		"one with an address of another node":             {"a", "a/p b/q b", claims{}, ": - b/q b", 0},
		"borrowed in the block of another node":           {"b", "a/p b/q a", claims{}, "b: - b/q", 0},
		"a running pod, by address":                       {"a", "a/p a/q", pods("other=10.0.0.1"), "a: - a/q", 1},
		"a running pod, by name, without address yet":     {"a", "a/p a/q", pods("q="), "a: - a/q", 1},
		"a completed pod":                                 {"a", "a/p", pods("p=10.0.0.0!"), ":", 0},
		"a running pod, and the stash of its node":        {"a", "a a/p a/q", pods("p="), "a: a a/p", 1},
		"all pods are running":                            {"a", "a/p", pods("p=10.0.0.0"), "", 1},
		"an unknown handle":                               {"a", "!windows-reserved a/p", claims{}, ": !windows-reserved", 0},
		"a tunnel":                                        {"a", "a~ a a/p", claims{}, ":", 0},
		"a borrowed tunnel":                               {"b", "a~ b~ b/q", claims{}, "b: - b~ b/q", 0},
		"a tunnel of a machine that may be up":            {"a", "a~ a a/p", pods("q="), "a: a~ a", 1},
		"a tunnel of a machine whose pods have completed": {"a", "a~", pods("q=!"), ":", 0},
		"no address of the node":                          {"b", "b b/q -", claims{}, "", 0},
	} {
		b := testBlock(tc.owner, tc.slots)
		was := text(b)
		got := sweep(b, "a", tc.c, t0.Add(time.Hour), 0)
		if text(b) != was {
			t.Errorf("%s: the block itself was changed", name)
		}
		out := ""
		if got.block != nil {
			out = text(got.block)
			if err := got.block.Check(); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		}
		if out != tc.want || got.held != tc.held {
			t.Errorf("%s: %q with %d held, want %q with %d", name, out, got.held, tc.want, tc.held)
		}
		if referencesNode(b, "a") != (tc.want != "" || tc.held > 0) {
			t.Errorf("%s: referencesNode = %v", name, referencesNode(b, "a"))
		}
	}
}

// TestSweepRandomBlocks sweeps random blocks. Addresses of other nodes and addresses in use must stay allocated. All other
// addresses of the deleted node must be freed.
func TestSweepRandomBlocks(t *testing.T) {
	seed := sandbox.Seed()
	t.Logf("seed %d", seed)
	rng := rand.New(rand.NewPCG(seed, 0))
	pick := func(s ...string) string { return s[rng.IntN(len(s))] }
	for range 5000 {
		var words, live []string
		for i := range 8 {
			w := pick("-", "a", "b", "a~", "b~", "a/p", "b/q", "a/r@2h", "!x")
			if strings.Contains(w, "/") {
				node, pod, _ := strings.Cut(w, "/")
				pod, at, _ := strings.Cut(pod, "@")
				w = fmt.Sprintf("%s/%s%d", node, pod, i)
				if at != "" {
					w += "@" + at
				}
				if rng.IntN(3) == 0 {
					live = append(live, fmt.Sprintf("%s%d=%s", pod, i, pick("", fmt.Sprintf("10.0.0.%d", i))))
				}
			}
			words = append(words, w)
		}
		b := testBlock(pick("a", "b", "c", ""), strings.Join(words, " "))
		c := pods(live...)
		got := sweep(b, "a", c, t0.Add(3*time.Hour), time.Duration(rng.IntN(2))*time.Minute)
		next := got.block
		if next == nil {
			next = b
		}
		if err := next.Check(); err != nil {
			t.Fatal(err)
		}
		for i, s := range b.Slots {
			freed := s.Handle != "" && next.Slots[i].Handle == ""
			mine := holderNode(s) == "a" && !c.hold(b.Addr(i), s) && (got.held == 0 || !strings.HasPrefix(s.Handle, ipam.StashPrefix))
			switch {
			case freed && !mine:
				t.Fatalf("slot %d (%s) of %q was freed; pods %v", i, words[i], words, live)
			case mine && !freed:
				t.Fatalf("slot %d (%s) of %q was left; pods %v", i, words[i], words, live)
			case !freed && s.Handle != next.Slots[i].Handle:
				t.Fatalf("slot %d (%s) of %q changed its owner", i, words[i], words)
			}
		}
		if again := sweep(next, "a", c, t0.Add(4*time.Hour), 0); again.released != 0 {
			t.Fatalf("%q: a second sweep freed %d more", words, again.released)
		}
		if b.Affinity != next.Affinity && (got.held > 0 || b.Node() != "a") {
			t.Fatalf("%q: affinity %q became %q", words, b.Affinity, next.Affinity)
		}
	}
}

// TestCompose checks that an update preserves the IPAMBlock fields that ipam.Block lacks.
func TestCompose(t *testing.T) {
	b := testBlock("a", "a/p b/q -")
	old := manifest.ToV3(b, 41)
	old.Labels = map[string]string{"x": "y", kube.BorrowerLabel("b"): "", kube.BorrowerLabel("c"): ""}
	old.Annotations = map[string]string{"k": "v"}
	old.ResourceVersion, old.Spec.StrictAffinity = "7", true
	old.Spec.SequenceNumberForAllocation = map[string]uint64{"0": 3, "1": 4}
	next := b.Clone()
	free(next, 0, t0, 0)
	take(next, 2, "h", map[string]string{ipam.AttrNode: "a"})
	got := compose(old, next)
	switch {
	case got.Spec.SequenceNumber != 42 || !got.Spec.StrictAffinity || got.ResourceVersion != "7" || got.Annotations["k"] != "v" || got.Labels["x"] != "y":
		t.Errorf("lost: %+v", got)
	case fmt.Sprint(got.Spec.SequenceNumberForAllocation) != "map[1:4 2:42]":
		t.Errorf("sequenceNumberForAllocation: %v", got.Spec.SequenceNumberForAllocation)
	}
	if _, ok := got.Labels[kube.BorrowerLabel("b")]; !ok {
		t.Error("the label of a borrower is gone")
	}
	if _, ok := got.Labels[kube.BorrowerLabel("c")]; ok {
		t.Error("the label of a node without addresses was kept")
	}
	back, err := manifest.FromV3(got)
	if err != nil || !back.Equal(next) {
		t.Errorf("got %s (%v), want %s", text(back), err, text(next))
	}
	if old.Spec.SequenceNumber != 41 || len(old.Labels) != 3 {
		t.Error("the old object was changed")
	}
}

func TestBlockCache(t *testing.T) {
	var log []string
	l := newBlockCache(discard, time.Now, func(old, now *entry) {
		version := func(e *entry) string {
			if e == nil {
				return "-"
			}
			return e.obj.ResourceVersion
		}
		log = append(log, version(old)+">"+version(now))
	})
	o := func(rv string, b *ipam.Block) *v3.IPAMBlock {
		x := manifest.ToV3(b, 0)
		x.ResourceVersion, x.UID = rv, "u"
		return x
	}
	l.put(o("5", testBlock("a", "a/p b/q")))
	if len(l.ofNode("b")) != 1 || len(l.ofNode("a")) != 1 || len(l.nodes()) != 2 {
		t.Errorf("nodes %v", l.nodes())
	}
	l.written(o("9", testBlock("a", "a/p")))
	l.put(o("7", testBlock("a", "a/p b/q"))) // the watch lags behind our own write
	if len(l.ofNode("b")) != 0 {
		t.Error("an older version replaced a newer one")
	}
	broken := o("10", testBlock("a", ""))
	broken.Spec.Unallocated = []int{99}
	l.put(broken)
	if e := l.all()[0]; e.block != nil || !e.cidr.IsValid() || len(l.nodes()) != 0 {
		t.Errorf("malformed block: %+v", e)
	}
	l.drop(broken)
	if got := strings.Join(log, " "); got != "->5 5>9 9>10 10>-" {
		t.Errorf("changes: %s", got)
	}
}
