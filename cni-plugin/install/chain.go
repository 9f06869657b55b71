package install

import (
	"encoding/json"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/cni-plugin/wire"
)

// The three entries of Programs can be written as one of type wire.ChainPlugin. A list is expanded when it is parsed,
// and collapsed when it is written, so the rest of this package sees only the three.

// expand replaces an entry of type wire.ChainPlugin with the entries that it stands for, unless the list has them.
func (l *conflist) expand() {
	i := l.index(wire.ChainPlugin)
	if i < 0 {
		return
	}
	l.plugins[i]["type"] = encode(Plugin)
	for _, p := range slices.Backward(wire.Chained) {
		if l.index(p.Type) < 0 {
			l.plugins = slices.Insert(l.plugins, i+1, object(encode(p.Entry())))
		}
	}
}

// Collapse returns the list content with one entry of type wire.ChainPlugin in place of those of Content.
//
// A list with further entries is returned unchanged. After a rollback the older agent would not recognise it, and
// would drop the plugin of a mesh.
func Collapse(content []byte) []byte {
	l, err := parseConflist(File, content)
	if err != nil || !slices.Equal(l.types(), Programs) {
		return content
	}
	capabilities := map[string]json.RawMessage{}
	for _, p := range l.plugins {
		maps.Copy(capabilities, object(p["capabilities"]))
	}
	l.plugins = l.plugins[:1]
	l.plugins[0]["type"], l.plugins[0]["capabilities"] = encode(wire.ChainPlugin), encode(capabilities)
	return l.bytes()
}

// canCollapse reports whether the runtime has the binary of wire.ChainPlugin. A list with an alias is not collapsed,
// because a mesh's installer may turn the alias into a copy, which the agent does not maintain.
func (c *Conflist) canCollapse() bool {
	return c.BinDir != "" && c.Alias == "" && exists(filepath.Join(c.BinDir, wire.ChainPlugin))
}

// placeChain copies Causeway's plugin to the name wire.ChainPlugin, and returns what it did. The agent can do without
// it, so a read-only directory is no error.
func placeChain(source, bin string) (string, error) {
	content, err := os.ReadFile(filepath.Join(source, Plugin))
	if err != nil {
		return "", err
	}
	to := filepath.Join(bin, wire.ChainPlugin)
	if same(to, content) && unix.Access(to, unix.X_OK) == nil {
		return "already installed", nil
	}
	if err = writeFile(to, content, 0o755); errors.Is(err, unix.EROFS) {
		return "not installed: " + err.Error(), nil
	}
	return "installed", err
}
