// Package upgrade_test upgrades a lab from each release to the binaries in bin, and downgrades it again, under traffic.
package upgrade_test

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/test/campaign"
	"github.com/causeway-net/causeway/test/cluster/apiserver"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/sandbox"
)

const root = "../.."

// releases are the commits of the releases 0.1.0 to 0.6.0.
var releases = []string{"3af8cfb", "0035af7", "d06be91", "ef5fdc6", "1930301", "13187ef6"}

var selection = flag.String("releases", "all", "the releases of TestUpgradeAndBack: all, last or earlier")

func selectedReleases(t *testing.T) []string {
	last := len(releases) - 1
	switch *selection {
	case "all":
		return releases
	case "last":
		return releases[last:]
	case "earlier":
		return releases[:last]
	}
	t.Fatalf("-releases %s: use all, last or earlier", *selection)
	return nil
}

// binVar names the directory of the old release's binaries. It is set in the process of a lab.
const binVar = "UPGRADE_TEST_RELEASE"

func TestMain(m *testing.M) {
	lab.Reexec()
	os.Exit(m.Run())
}

// upgradeLab is one upgrade, and usually the downgrade.
type upgradeLab struct {
	release    string
	variant    string
	kubernetes bool
	setup      campaign.Setup
}

func allLabs() (labs []upgradeLab) {
	for _, release := range releases {
		for _, datastore := range []string{"folder", "kubernetes"} {
			for _, backend := range []string{"iptables", "nftables"} {
				l := upgradeLab{release: release, variant: datastore + "/" + backend, kubernetes: datastore == "kubernetes"}
				l.setup.NFTables = backend == "nftables"
				// Recent kernels refuse this release's nftables rules for sets of prefixes.
				l.setup.AnySource = release == "3af8cfb" && l.setup.NFTables
				l.setup.PodStream = release != "3af8cfb" && release != "0035af7" && l.kubernetes && l.setup.NFTables
				labs = append(labs, l)
			}
		}
	}
	return append(labs,
		upgradeLab{release: "d06be91", variant: "folder/wireguard", setup: campaign.Setup{WireGuard: true}},
		// A downgrade ends the connections of egress clients (docs/reference/downgrade.md), so this lab is only upgraded.
		upgradeLab{release: "d06be91", variant: "folder/egress", setup: campaign.Setup{Egress: true, NFTables: true}},
		upgradeLab{release: "13187ef6", variant: "folder/balancer-links", setup: campaign.Setup{Balancer: true, Links: true}},
	)
}

// TestUpgradeAndBack builds the releases of the selected labs first, so that no compiler competes with a lab.
func TestUpgradeAndBack(t *testing.T) {
	dir := t.TempDir()
	selected := selectedReleases(t)
	for _, l := range allLabs() {
		if !slices.Contains(selected, l.release) {
			continue
		}
		t.Run(l.release+"/"+l.variant, func(t *testing.T) {
			if bin := os.Getenv(binVar); bin != "" {
				l.run(t, bin)
				return
			}
			bin := build(t, l.release, dir)
			t.Parallel()
			runIsolated(t, bin)
		})
	}
}

// build returns the directory of a release's binaries below dir. The first call builds them, and may download modules.
func build(t *testing.T, release, dir string) string {
	source := filepath.Join(dir, release)
	bin := filepath.Join(source, "bin")
	if _, err := os.Stat(bin); err == nil {
		return bin
	}
	const script = `set -o pipefail; mkdir -p "$2" && git -C "$3" archive "$1" | tar -x -C "$2" &&
go -C "$2" build -trimpath -buildvcs=false -ldflags '-s -w' -o bin/ ./cmd/causeway ./cmd/causeway-cni`
	began := time.Now()
	if out, err := exec.Command("bash", "-c", script, "build", release, source, root).CombinedOutput(); err != nil {
		t.Fatalf("build release %s (a shallow clone needs `git fetch --unshallow`): %v\n%s", release, err, out)
	}
	t.Logf("built %s in %s", release, time.Since(began).Round(time.Second))
	return bin
}

// runIsolated runs the calling subtest in a new process and network namespace, because an API server has fixed ports.
func runIsolated(t *testing.T, bin string) {
	cmd := exec.Command("/proc/self/exe", "-test.v", "-test.run=^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), binVar+"="+bin)
	sandbox.Isolate(cmd)
	// The scheduler may divide the CPU by session. In one session all probes and API servers would get the share of one daemon.
	cmd.SysProcAttr.Setsid = true
	out, err := cmd.CombinedOutput()
	t.Logf("%s", out)
	if err != nil || !strings.Contains(string(out), "--- PASS: "+t.Name()) {
		t.Fatalf("the lab has not passed: %v", err)
	}
}

func (l upgradeLab) run(t *testing.T, oldBin string) {
	setup := l.setup
	setup.Name = fmt.Sprint("upgrade-", os.Getpid())
	setup.BinDir = filepath.Join(root, "bin")
	setup.Deploy = filepath.Join(root, "deploy")
	setup.LogDir = filepath.Join(os.TempDir(), "causeway-upgrade-logs", l.release, l.variant)
	setup.Out = t.Output()
	if l.kubernetes {
		server, err := apiserver.Start(t.TempDir())
		if err != nil {
			t.Fatal(err)
		}
		defer server.Stop()
		setup.API = server
	}
	totals, err := campaign.Upgrade(t.Context(), setup, l.release, oldBin)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []campaign.Coverage{totals.Allowed, totals.Forbidden} {
		if c.Packets <= 2*c.Excused {
			t.Fatalf("the probes prove nothing: %s", totals)
		}
	}
	t.Log(totals)
}
