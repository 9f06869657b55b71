// Package upgrade_test upgrades a lab from each release to the binaries in bin, and downgrades it again, under traffic.
package upgrade_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"

	"github.com/causeway-net/causeway/test/campaign"
	"github.com/causeway-net/causeway/test/cluster/apiserver"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/sandbox"
)

const root = "../.."

var releases = []string{"3af8cfb", "0035af7", "d06be91", "ef5fdc6"}

// binVar names the directory with one subdirectory of binaries for each release. It is set for the inner process.
const binVar = "UPGRADE_TEST_RELEASES"

// TestMain builds the releases, which may download modules, and runs the tests in a new network namespace.
func TestMain(m *testing.M) {
	lab.Reexec()
	if os.Getenv(binVar) != "" {
		os.Exit(m.Run())
	}
	if err := buildAndRun(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func buildAndRun() error {
	dir, err := os.MkdirTemp("", "causeway-releases-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	for _, release := range releases {
		const script = `set -o pipefail; mkdir "$2" && git -C "$3" archive "$1" | tar -x -C "$2" &&
go -C "$2" build -trimpath -buildvcs=false -ldflags '-s -w' -o bin/ ./cmd/causeway ./cmd/causeway-cni ./cmd/causewayctl`
		if out, err := exec.Command("bash", "-c", script, "build", release, filepath.Join(dir, release), root).CombinedOutput(); err != nil {
			return fmt.Errorf("build release %s (a shallow clone needs `git fetch --unshallow`): %w\n%s", release, err, out)
		}
	}
	if err := os.Setenv(binVar, dir); err != nil {
		return err
	}
	if code, _ := sandbox.Reexec(sandbox.Config{}); code != 0 {
		return fmt.Errorf("the tests exited with code %d", code)
	}
	return nil
}

func TestUpgradeAndBack(t *testing.T) {
	var apiPort sync.Mutex // only one API server can listen in the namespace
	count := 0
	for _, release := range releases {
		for _, datastore := range []string{"folder", "kubernetes"} {
			for _, backend := range []string{"iptables", "nftables"} {
				count++
				name := fmt.Sprintf("upgrade-%d-%d", os.Getpid(), count)
				t.Run(release+"/"+datastore+"/"+backend, func(t *testing.T) {
					t.Parallel()
					setup := campaign.Setup{
						Name: name, BinDir: filepath.Join(root, "bin"), Deploy: filepath.Join(root, "deploy"), NFTables: backend == "nftables",
						LogDir: filepath.Join(os.TempDir(), "causeway-upgrade-logs", release+"-"+datastore+"-"+backend), Out: t.Output(),
						// Recent kernels refuse this release's nftables rules for sets of prefixes.
						AnySource: release == "3af8cfb" && backend == "nftables",
						PodStream: (release == "d06be91" || release == "ef5fdc6") && datastore == "kubernetes" && backend == "nftables",
					}
					if datastore == "kubernetes" {
						apiPort.Lock()
						defer apiPort.Unlock()
						var err error
						if setup.API, err = apiserver.Start(t.TempDir()); err != nil {
							t.Fatal(err)
						}
						defer setup.API.Stop()
					}
					totals, err := campaign.Upgrade(t.Context(), setup, filepath.Join(os.Getenv(binVar), release, "bin"))
					if err != nil {
						t.Fatal(err)
					}
					if totals.Packets <= 2*totals.Excused {
						t.Fatalf("the probes prove nothing: %s", totals)
					}
					t.Log(totals)
				})
			}
		}
	}
}

// TestUpgradeWithFeatures has nodes of d06be91 and of this release side by side, with required encryption and with egress
// addresses. A downgrade ends the connections of egress clients (docs/reference/downgrade.md), so that lab is only upgraded.
func TestUpgradeWithFeatures(t *testing.T) {
	for name, setup := range map[string]campaign.Setup{"wireguard": {WireGuard: true}, "egress": {Egress: true, NFTables: true}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			setup.Name, setup.BinDir, setup.Out = fmt.Sprintf("upgrade-%d-%s", os.Getpid(), name), filepath.Join(root, "bin"), t.Output()
			setup.LogDir = filepath.Join(os.TempDir(), "causeway-upgrade-logs", name)
			totals, err := campaign.Upgrade(t.Context(), setup, filepath.Join(os.Getenv(binVar), "d06be91", "bin"))
			if err != nil || totals.Packets <= 2*totals.Excused {
				t.Fatalf("%s: %v", totals, err)
			}
			t.Log(totals)
		})
	}
}
