package install

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/containernetworking/cni/libcni"

	"github.com/causeway-net/causeway/cni-plugin/wire"
)

const multusFile = "00-multus.conflist"

func TestTakeoverWithMultus(t *testing.T) {
	for _, chained := range []string{" portmap", " portmap istio-cni"} {
		for multus, content := range map[string]string{
			"multus":      `"delegates": [` + list("0.3.1", "calico"+chained) + `]`,
			"multus-shim": `"clusterNetwork": "/host/etc/cni/net.d/` + calicoFile + `"`,
		} {
			c := calicoHost(t, map[string]string{calicoFile: "calico" + chained})
			content = `{"name": "m", "cniVersion": "0.3.1", "plugins": [{"type": "` + multus + `", ` + content + `}]}`
			put(t, c.ConfDir, multusFile, content)
			expect := func(f func() error, more, plugin string) {
				t.Helper()
				step(t, c, f, multusFile+" "+calicoFile+more, multus)
				got := chain(filepath.Join(c.ConfDir, calicoFile))
				if got != "0.3.1 "+plugin+chained || c.diverted() != (plugin == Plugin) || get(t, c.ConfDir, multusFile) != content {
					t.Fatalf("%s: the default network is %s, want %s", multus, got, plugin)
				}
			}
			expect(c.Check, "", calicoPlugin)
			expect(c.Divert, "", Plugin)
			expect(c.Restore, "", calicoPlugin)
			expect(c.Divert, "", Plugin)
			expect(finish(c), " "+File, Plugin)
			if warnings := review(c.ConfDir); warnings != nil {
				t.Errorf("%s: %v", multus, warnings)
			}
		}
	}
}

// Multus removes its file while it restarts, and can have it in another directory.
func TestTakeoverWithoutFileOfMultus(t *testing.T) {
	c := calicoHost(t, map[string]string{calicoFile: "calico"})
	c.MultusFile = calicoFile
	step(t, c, c.Divert, calicoFile, Plugin)
	step(t, c, c.Restore, calicoFile, calicoPlugin)
	if c.Socket = "/run/other/cni.sock"; c.Check() == nil {
		t.Error("another socket was accepted")
	}
}

func TestInheritedSinglePlugin(t *testing.T) {
	const name, original = "10-calico.conf", `{"name": "n", "cniVersion": "0.3.1", "type": "calico", "log_level": "info"}`
	c := calicoHost(t, nil)
	c.MultusFile = name
	put(t, c.ConfDir, name, original)
	must(t, c.Divert())
	if conf, err := libcni.NetworkPluginConfFromBytes([]byte(get(t, c.ConfDir, name))); err != nil || conf.Network.Type != Plugin || conf.Network.Name != "n" {
		t.Errorf("%v in %s", err, get(t, c.ConfDir, name))
	}
	if must(t, c.Restore()); !sameJSON([]byte(get(t, c.ConfDir, name)), []byte(original)) {
		t.Errorf("the revert left %s", get(t, c.ConfDir, name))
	}
}

func TestMultusOnNodeWithoutCalico(t *testing.T) {
	c := Calico{ConfDir: t.TempDir(), BinDir: bundle(t), MultusFile: calicoFile}
	for range 2 {
		if must(t, c.Divert()); strings.Join(confFiles(c.ConfDir), " ") != calicoFile || !c.diverted() {
			t.Fatalf("got %v", confFiles(c.ConfDir))
		}
	}
	must(t, c.Restore())
	must(t, writeFile(c.plugin(), []byte("Calico's"), 0o755))
	put(t, c.ConfDir, calicoFile, list("0.3.1", "calico"))
	if must(t, endRevert(c)()); !exists(filepath.Join(c.BinDir, wire.DelegateFile)) {
		t.Error("the thin plugin's copy of Causeway's list would not reach Calico")
	}
}

func TestAlias(t *testing.T) {
	c := &Conflist{Alias: calicoFile, dir: t.TempDir(), content: Content("")}
	_, err := c.write()
	must(t, err)
	must(t, c.linkAlias())
	if get(t, c.dir, calicoFile) != get(t, c.dir, File) || review(c.dir) != nil {
		t.Errorf("got %v, %v", confFiles(c.dir), review(c.dir))
	}
	if _, err := RemoveConflist(c.dir); err != nil || confFiles(c.dir) != nil {
		t.Errorf("the uninstall left %v: %v", confFiles(c.dir), err)
	}
}

func TestMultusInstalledDuringTakeover(t *testing.T) {
	c := calicoHost(t, map[string]string{calicoFile: "calico"})
	must(t, c.Divert())
	must(t, c.BypassesMultus())
	put(t, c.ConfDir, multusFile, `{"type": "multus", "delegates": [`+get(t, c.ConfDir, TakeoverFile)+`]}`)
	if c.BypassesMultus() == nil || !strings.Contains(strings.Join(review(c.ConfDir), " "), "without Multus") {
		t.Errorf("the bypass is not reported: %v", review(c.ConfDir))
	}
	must(t, c.Restore())
	must(t, c.Divert())
	must(t, c.BypassesMultus())
}
