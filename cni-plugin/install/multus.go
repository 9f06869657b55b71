package install

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/causeway-net/causeway/cni-plugin/wire"
)

// A takeover never edits the file of Multus, and adds no file that sorts before it. Calico's list is converted in place,
// because Multus refers to it by name. Copies of that list, in the thin plugin's file and in the cache for DEL, reach
// Causeway through the link that replaces Calico's plugin.

// hasMultus does not rely on the file of Multus alone, which is missing while its pod restarts.
func (c Calico) hasMultus() bool { return c.MultusFile != "" || multusNetwork(c.ConfDir) != nil }

// multusNetwork returns the first file of Multus in dir, or nil.
func multusNetwork(dir string) *network {
	for _, name := range confFiles(dir) {
		if n := readNetwork(dir, name); n.manager == "Multus" {
			return &n
		}
	}
	return nil
}

// checkMultus fails if a copy of Calico's list could not reach the agent. Such a copy has no key socket.
func (c Calico) checkMultus() error {
	if c.hasMultus() && cmp.Or(c.Socket, wire.DefaultSocket) != wire.DefaultSocket {
		return fmt.Errorf("Multus would call the agent at %s, but it listens on %s; remove the agent's --run-dir", wire.DefaultSocket, c.Socket)
	}
	return nil
}

// provideForMultus creates Calico's names on a node that has no list of Calico. The list is no link, because Calico's
// installer would write through it after a revert.
func (c Calico) provideForMultus() error {
	name := c.MultusFile
	if !ValidAlias(name) {
		name = "10-calico.conflist"
	}
	path, content := filepath.Join(c.ConfDir, name), merge(Content(c.Socket), nil, true)
	if err := errors.Join(LinkCalicoPlugin(c.BinDir), writeFile(path+aside, content, 0o600)); err != nil {
		return err
	}
	return writeFile(path, content, 0o644)
}

// BypassesMultus returns an error if TakeoverFile hides a Multus that was installed after the node was taken.
func (c Calico) BypassesMultus() error {
	if !exists(filepath.Join(c.ConfDir, TakeoverFile)) {
		return nil
	}
	if n := multusNetwork(c.ConfDir); n != nil && n.name > TakeoverFile && n.name < File {
		return fmt.Errorf("new pods start without Multus, because %s sorts before %s", TakeoverFile, n.name)
	}
	return nil
}

// LinkCalicoPlugin makes Causeway's plugin available under the name of Calico's, unless that name exists in bin.
func LinkCalicoPlugin(bin string) error { return link(Plugin, filepath.Join(bin, calicoPlugin)) }

func link(target, path string) error {
	if err := os.Symlink(target, path); !errors.Is(err, fs.ErrExist) {
		return err
	}
	return nil
}

// ValidAlias reports whether name can be a second name of File.
func ValidAlias(name string) bool {
	return filepath.Ext(name) == filepath.Ext(File) && filepath.Base(name) == name && name != File
}

// linkAlias gives File the name Alias, unless the node has inherited Calico's list of that name.
func (c *Conflist) linkAlias() error {
	if c.Alias == "" || !exists(filepath.Join(c.dir, File)) {
		return nil
	}
	path := filepath.Join(c.dir, c.Alias)
	if exists(path) {
		return nil
	}
	// The backup marks the list as inherited. It remains so if a mesh's installer replaces the link with a file.
	if err := writeFile(path+aside, c.content, 0o600); err != nil {
		return err
	}
	return link(File, path)
}

// wasTaken reports whether dir has a backup of Calico's list, and no such list in use.
func wasTaken(dir string) bool {
	backups, _ := fs.Glob(os.DirFS(dir), "*"+aside) // the pattern is valid
	return len(backups) > 0 && len(listsWith(dir, calicoPlugin)) == 0
}

// divertCopy renames the plugin in a copy of Calico's list, if Calico's plugin is a link to Causeway's.
func divertCopy(dir string, l *conflist) {
	if i := l.index(calicoPlugin); i >= 0 && wasTaken(dir) {
		l.plugins[i]["type"] = encode(Plugin)
	}
}
