package install

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/causeway-net/causeway/cni-plugin/wire"
)

func TestCollapse(t *testing.T) {
	const one, three = "1.1.0 causeway-chain", "causeway-cni portmap bandwidth"
	source, dir, bin := bundle(t), t.TempDir(), t.TempDir()
	expect := func(when, alias, want string) {
		t.Helper()
		for i := range 2 { // the second agent has nothing to change
			c := &Conflist{dir: dir, content: Content("/run/other.sock"), BinDir: bin, Alias: alias}
			if wrote, err := c.write(); err != nil || wrote && i == 1 {
				t.Fatalf("%s, start %d: wrote %v, %v", when, i, wrote, err)
			}
		}
		path := filepath.Join(dir, File)
		if got := chain(path); got != want || readOrEmpty(path).socket() != "/run/other.sock" {
			t.Errorf("%s: want %s, got %s", when, want, get(t, dir, File))
		}
	}
	expect("without the binary", "", "1.1.0 "+three)
	_, err := Place(t.Context(), source, bin)
	must(t, err)
	expect("after the installation", "", one)
	edit(t, dir, File, "+istio-cni")
	expect("with a mesh", "", "1.0.0 "+three+" istio-cni")
	edit(t, dir, File, "-istio-cni")
	expect("after the mesh", "", one)
	edit(t, dir, File, "+bandwidth")
	expect("after a script has added bandwidth", "", one)
	expect("with an alias", "10-calico.conflist", "1.1.0 "+three)
	expect("without the alias", "", one)
	_, err = Remove(source, bin)
	must(t, err)
	expect("after the binary's removal", "", "1.1.0 "+three)
}

// The binary must be no link to Causeway's plugin, which a rollback replaces.
func TestChainBinaryIsACopy(t *testing.T) {
	source, bin := bundle(t), t.TempDir()
	put(t, bin, wire.ChainPlugin, "outdated")
	_, err := Place(t.Context(), source, bin)
	must(t, err)
	must(t, os.WriteFile(filepath.Join(bin, Plugin), []byte("older release"), 0o755))
	if got := get(t, bin, wire.ChainPlugin); got != "bundled" {
		t.Errorf("%s is %q", wire.ChainPlugin, got)
	}
}

func TestCopiesOfACollapsedList(t *testing.T) {
	collapsed := string(Collapse(Content("")))
	for _, c := range []struct{ name, content string }{
		{"00-multus.conf", fmt.Sprintf(`{"type": "multus", "delegates": [%s]}`, collapsed)},
		{"00-multus.conf", fmt.Sprintf(`{"type": "multus", "delegates": [%s]}`, Content(""))},
		{"00-multus.conf", `{"type": "multus-shim", "clusterNetwork": "/host/etc/cni/net.d/` + File + `"}`},
		{"02-istio-cni.conflist", edited(t, collapsed, "+istio-cni")},
	} {
		dir := t.TempDir()
		put(t, dir, File, collapsed)
		put(t, dir, c.name, c.content)
		if warnings := review(dir); len(warnings) > 0 {
			t.Errorf("%s: %q", c.content, warnings)
		}
		if done, err := RemoveConflist(dir); err != nil || len(done) != 2 {
			t.Errorf("%s: want the removal and a note on the copy, got %q, %v", c.content, done, err)
		}
	}
}
