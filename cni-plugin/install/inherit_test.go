package install

import (
	"path/filepath"
	"strings"
	"testing"
)

const (
	calicoFile = "10-calico.conflist"
	both       = TakeoverFile + " " + calicoFile
)

func calicoHost(t *testing.T, files map[string]string) Calico {
	c := Calico{ConfDir: t.TempDir(), BinDir: bundle(t)}
	put(t, c.BinDir, calicoPlugin, "Calico's")
	for name, types := range files {
		put(t, c.ConfDir, name, list("0.3.1", types))
	}
	return c
}

// step runs a step twice, as after a crash, and compares the runtime's configuration and the names of all.
func step(t *testing.T, c Calico, f func() error, files, want string) {
	t.Helper()
	for range 2 {
		must(t, f())
		names := confFiles(c.ConfDir)
		if got := chain(filepath.Join(c.ConfDir, names[0])); strings.Join(names, " ") != files || got != "0.3.1 "+want {
			t.Fatalf("got %v with %s, want %s with %s", names, got, files, want)
		}
	}
}

func endRevert(c Calico) func() error {
	return func() error { _, err := c.EndRevert(); return err }
}

func finish(c Calico) func() error {
	return func() error {
		if _, err := c.Normalize(); err != nil {
			return err
		}
		if err := c.Retire(); err != nil {
			return err
		}
		_, err := (&Conflist{dir: c.ConfDir, content: Content("")}).write()
		return err
	}
}

// The mesh's installer keeps editing the file that it selected under Calico.
func TestTakeoverWithMesh(t *testing.T) {
	c := calicoHost(t, map[string]string{calicoFile: "calico portmap istio-cni"})
	original := get(t, c.ConfDir, calicoFile)
	step(t, c, c.Divert, calicoFile, "causeway-cni portmap istio-cni")
	step(t, c, c.Restore, both, "calico portmap istio-cni")
	// Calico's installer overwrites its list, and the mesh adds its plugin later.
	put(t, c.ConfDir, calicoFile, list("0.3.1", "calico portmap"))
	step(t, c, c.Restore, both, "calico portmap istio-cni")
	put(t, c.ConfDir, calicoFile, original)
	step(t, c, endRevert(c), calicoFile, "calico portmap istio-cni")

	step(t, c, c.Divert, calicoFile, "causeway-cni portmap istio-cni")
	step(t, c, c.Restore, both, "calico portmap istio-cni")
	if got := get(t, c.ConfDir, calicoFile); !sameJSON([]byte(got), []byte(original)) || exists(filepath.Join(c.ConfDir, calicoFile+aside)) {
		t.Errorf("the revert left a backup, or changed the list: %s", got)
	}
	step(t, c, c.Divert, calicoFile, "causeway-cni portmap istio-cni")
	edit(t, c.ConfDir, calicoFile, "-istio-cni")
	step(t, c, c.Divert, calicoFile, "causeway-cni portmap")
	step(t, c, c.Restore, calicoFile, "calico portmap")

	edit(t, c.ConfDir, calicoFile, "+kuma-cni")
	step(t, c, c.Divert, calicoFile, "causeway-cni portmap kuma-cni")
	step(t, c, finish(c), calicoFile+" "+File, "causeway-cni portmap kuma-cni")
	if warnings := review(c.ConfDir); warnings != nil {
		t.Error(warnings)
	}
	if _, err := RemoveConflist(c.ConfDir); err != nil || confFiles(c.ConfDir) != nil {
		t.Errorf("the uninstall left %v: %v", confFiles(c.ConfDir), err)
	}
}

func TestTakeoverWithIstiosOwnList(t *testing.T) {
	const owned = "02-istio-cni.conflist"
	c := calicoHost(t, map[string]string{owned: "calico istio-cni", calicoFile: "calico"})
	step(t, c, c.Divert, owned+" "+calicoFile, "causeway-cni istio-cni")
	// Istio copies the primary list again when it restarts.
	put(t, c.ConfDir, owned, edited(t, get(t, c.ConfDir, calicoFile), "+istio-cni"))
	step(t, c, c.Divert, owned+" "+calicoFile, "causeway-cni istio-cni")
	step(t, c, c.Restore, owned+" "+calicoFile, "calico istio-cni")
}

func TestMeshInstalledDuringTakeover(t *testing.T) {
	c := calicoHost(t, map[string]string{calicoFile: "calico"})
	step(t, c, c.Divert, both, "causeway-cni")
	edit(t, c.ConfDir, TakeoverFile, "+istio-cni")
	step(t, c, c.Restore, both, "calico istio-cni")
	step(t, c, endRevert(c), both, "calico istio-cni")
	step(t, c, c.Divert, both, "causeway-cni istio-cni")
	step(t, c, c.Restore, both, "calico istio-cni")
}

func TestInheritedListSortsLast(t *testing.T) {
	c := calicoHost(t, map[string]string{"calico.conflist": "calico linkerd-cni"})
	step(t, c, c.Divert, "calico.conflist", "causeway-cni linkerd-cni")
	step(t, c, finish(c), "calico.conflist", "causeway-cni linkerd-cni")
}
