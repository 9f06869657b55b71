package felix

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/test/sandbox"
)

// refusingRestore wraps iptables-restore. It refuses the extensions that match a pattern, as a kernel without their modules does.
const refusingRestore = `#!/bin/sh
script=$(cat)
found=$(printf '%%s\n' "$script" | grep -noE -m1 -e '-m (%s) ' | head -1)
[ -n "$found" ] || { printf '%%s\n' "$script" | %s "$@"; exit; }
echo "Warning: Extension ${found#*-m }revision 0 not supported, missing kernel module?" >&2
echo "line ${found%%%%:*}: RULE_APPEND failed (No such file or directory)" >&2
exit 4
`

// TestMissingExtensions starts a node with a VXLAN pool and default settings, on kernels that lack matches of iptables.
func TestMissingExtensions(t *testing.T) {
	for _, c := range []struct{ name, lacks, backend, warning string }{
		{"RHEL-9", "u32", "iptables (nft)", ""},
		{"RHEL-10", "[a-z0-9]+", "nftables", ""}, // without kernel-modules-extra
		{"rpfilter", "rpfilter", "nftables", ""},
		{"xt_bpf", "bpf", "iptables (nft)", "the kernel lacks xt_bpf"},
		{"xt_recent", "recent", "iptables (nft)", "the kernel lacks xt_recent"},
	} {
		t.Run(c.name, func(t *testing.T) {
			if os.Getenv(moduleCaseVar) == "" {
				runWithout(t, c.lacks)
				return
			}
			sandbox.Run(t, "iptables-nft", "-N", "KUBE-FIREWALL") // the kubelet creates the table filter
			snap := testSnapshot()
			snap.Pools[0].VXLANMode = model.EncapAlways
			snap.Pools[0].IPIPMode = model.EncapNever
			snap.BlocksKnown = true
			n := newModuleNode(t, moduleCase{}, snap)
			poll := sandbox.Wait{Interval: 100 * time.Millisecond}
			poll.Until(t, "the tunnel is up", func() bool { return strings.Contains(n.sh("ip -o link show up"), "vxlan.calico") })
			pod, err := n.addPod(1, nil)
			n.must(err)
			poll.Until(t, "the pod reaches the server", func() bool { return n.source(pod) == "192.0.2.1" })
			poll.Eventually(t, func() string {
				warnings := strings.Join(n.d.Faults().Messages(), "\n")
				if !strings.Contains(warnings, c.warning) || c.warning == "" && warnings != "" {
					return fmt.Sprintf("warnings: %q, want %q", warnings, c.warning)
				}
				return ""
			})
			poll.Succeeds(t, n.d.Healthy)
			if got := n.d.filter.Backend(); got != c.backend {
				t.Errorf("the backend is %s, want %s", got, c.backend)
			}
		})
	}
}

// runWithout runs the test again in a new process and network namespace, where iptables lacks the matches of a pattern.
func runWithout(t *testing.T, pattern string) {
	dir := t.TempDir()
	for _, name := range []string{"iptables-nft-restore", "ip6tables-nft-restore"} {
		program, err := exec.LookPath(name)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, name), fmt.Appendf(nil, refusingRestore, pattern, program), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	cmd := exec.Command("/proc/self/exe", "-test.run=^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), moduleCaseVar+"="+t.Name(), "PATH="+dir+":"+os.Getenv("PATH"))
	sandbox.Isolate(cmd)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
