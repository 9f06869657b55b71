package capacity

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/causeway-net/causeway/test/sandbox"
)

// TestKernel compares the neighbour tables with iproute2. It does not fill them, because all
// network namespaces of the machine share them.
func TestKernel(t *testing.T) {
	before, err := readNeighbours()
	if err != nil || len(before) != 2 {
		t.Fatalf("tables %+v, %v", before, err)
	}
	out, err := sandbox.Output("ip", "-j", "-s", "ntable", "show")
	if err != nil {
		t.Fatal(err, out)
	}
	var shown []struct {
		Family     string
		Thresh3    uint64
		TableFulls uint64 `json:"table_fulls"`
	}
	if err := json.Unmarshal([]byte(out), &shown); err != nil {
		t.Fatal(err)
	}
	after, err := readNeighbours()
	if err != nil {
		t.Fatal(err)
	}
	for i, table := range before {
		found := false
		for _, s := range shown {
			if s.Thresh3 != 0 && (s.Family == "inet") == (table.Name == Neighbour4) {
				found = s.Thresh3 == table.Limit && table.overflows <= s.TableFulls && s.TableFulls <= after[i].overflows
			}
		}
		if !found {
			t.Errorf("read %+v, ip ntable shows %+v", table, shown)
		}
	}
}

// Linux 6.1 splits the dump of a node with many pods, and repeats the table in each part.
func TestManyLinks(t *testing.T) {
	sandbox.Unshare(t)
	for i := range 125 {
		pair := &netlink.Veth{LinkAttrs: netlink.LinkAttrs{Name: fmt.Sprint("a", i)}, PeerName: fmt.Sprint("b", i)}
		if err := netlink.LinkAdd(pair); err != nil {
			t.Fatal(err)
		}
	}
	if tables, err := readNeighbours(); err != nil || len(tables) != 2 {
		t.Errorf("tables %+v, %v", tables, err)
	}
}

func TestConntrack(t *testing.T) {
	for _, tt := range []struct{ count, limit, want string }{
		{"", "", ""}, {"100", "262144", ""}, {"100", "0", ""},
		{"240000", "262144", "is nearly full (240000 of 262144"}, {"262100", "262144", "is full"}, {"262144", "262144", "is full"},
	} {
		sys := t.TempDir()
		dir := filepath.Join(sys, "net/netfilter")
		if err := os.MkdirAll(dir, 0o755); err != nil {
			t.Fatal(err)
		}
		for name, value := range map[string]string{"nf_conntrack_count": tt.count, "nf_conntrack_max": tt.limit} {
			if value == "" {
				continue
			}
			if err := os.WriteFile(filepath.Join(dir, name), []byte(value+"\n"), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		got := strings.Join(New(slog.New(slog.DiscardHandler), sys).Faults().Messages(), "\n")
		if (got == "") != (tt.want == "") || !strings.Contains(got, tt.want) {
			t.Errorf("%s of %s: %q, want %q", tt.count, tt.limit, got, tt.want)
		}
	}
}

func TestNeighbourOverflow(t *testing.T) {
	m, now := New(slog.New(slog.DiscardHandler), ""), time.Now()
	m.now = func() time.Time { return now }
	for _, step := range []struct {
		after     time.Duration
		overflows uint64
		full      bool
	}{{0, 7, false}, {interval, 7, false}, {interval, 8, true}, {overflowFor / 2, 8, true}, {overflowFor / 2, 8, false}} {
		now = now.Add(step.after)
		m.read = func() ([]Table, error) {
			return []Table{{Name: Neighbour6, Entries: 2000, Limit: 1024, overflows: step.overflows}}, nil
		}
		if got := strings.Join(m.Faults().Messages(), ""); strings.Contains(got, "net.ipv6.neigh.default.gc_thresh3") != step.full {
			t.Errorf("%+v: %q", step, got)
		}
	}
}
