package hostaddr

import (
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/model"
)

// TestReports checks that only current and healthy reports are advertised, before Run is called.
func TestReports(t *testing.T) {
	dir := t.TempDir()
	healthy := fmt.Sprintf(`{"local":true,"expires":%d,"newKey":1}`, Uptime()+time.Hour)
	for name, text := range map[string]string{
		"192.0.2.10": healthy, "192.0.2.9": healthy, "2001:db8::1": healthy,
		"2001:DB8::1": healthy, "192.0.2.8.new": healthy, "127.0.0.1": healthy,
		"192.0.2.1": `{"local":true,"expires":1}`,
		"192.0.2.2": `{"local":tr`,
		"192.0.2.3": strings.Replace(healthy, "true", `false,"error":"status 500"`, 1),
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	m := NewMonitor(slog.Default(), dir, nil)
	if got := fmt.Sprint(m.Healthy()); got != "[192.0.2.9/32 192.0.2.10/32 2001:db8::1/128]" {
		t.Errorf("healthy: %s", got)
	}
	reports, _ := m.Reports()
	for i, want := range []string{"stopped reporting", "192.0.2.2: ", "status 500"} {
		if !strings.Contains(reports[i].Error, want) {
			t.Errorf("%+v lacks %q", reports[i], want)
		}
	}
	if reports, err := load(filepath.Join(dir, "unused")); reports != nil || err != nil {
		t.Errorf("without a directory: %v, %v", reports, err)
	}
}

func TestParseAddress(t *testing.T) {
	for _, text := range []string{"", "api", "192.0.2.1/32", "0.0.0.0", "::1", "fe80::1", "fd00::1%lo", "224.0.0.1", "::ffff:192.0.2.1"} {
		if _, err := ParseAddress(text); err == nil {
			t.Errorf("%q is accepted", text)
		}
	}
}

func TestConflicts(t *testing.T) {
	snap := &model.Snapshot{
		Nodes: []model.Node{{Name: "a", IPv4: netip.MustParsePrefix("10.0.1.11/24")}},
		Pools: []model.Pool{{Name: "pods", CIDR: netip.MustParsePrefix("10.244.0.0/16")}},
	}
	links := map[string][]netip.Addr{"lo": {netip.MustParseAddr("192.0.2.1")}}
	for addr, want := range map[string]string{"192.0.2.10": "[]", "192.0.2.1": "of lo", "10.0.1.5": "subnet 10.0.1.0/24", "10.244.0.1": "IPPool pods"} {
		if got := fmt.Sprint(Conflicts(netip.MustParseAddr(addr), snap, links)); !strings.Contains(got, want) {
			t.Errorf("%s: %s, want %q", addr, got, want)
		}
	}
}
