package machine

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestEnableControllers uses plain files, because a kernel's controllers cannot be removed.
func TestEnableControllers(t *testing.T) {
	for _, c := range []struct{ available, enabled, err string }{
		{available: "cpuset cpu io memory hugetlb pids rdma misc", enabled: "+cpu +cpuset +memory +pids +io +hugetlb"},
		{available: "cpuset cpu memory pids", enabled: "+cpu +cpuset +memory +pids"},
		{available: "cpuset io pids", err: "lacks cpu, memory: remove cgroup_disable"},
	} {
		t.Run(c.available, func(t *testing.T) {
			root := t.TempDir()
			group := filepath.Join(root, "box")
			if err := os.Mkdir(group, 0o755); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(filepath.Join(root, "cgroup.controllers"), []byte(c.available+"\n"), 0o644); err != nil {
				t.Fatal(err)
			}
			if err := enableControllers(group); (err == nil) != (c.err == "") || err != nil && !strings.Contains(err.Error(), c.err) {
				t.Fatalf("error %v, want %q", err, c.err)
			}
			for _, dir := range []string{root, group} {
				if got, _ := os.ReadFile(filepath.Join(dir, "cgroup.subtree_control")); string(got) != c.enabled {
					t.Errorf("%s: enabled %q, want %q", dir, got, c.enabled)
				}
			}
		})
	}
}
