package install

import (
	"encoding/json"
	"maps"
	"slices"
)

// olderVersions are the CNI versions below cniVersion that support chains.
var olderVersions = []string{"0.3.0", "0.3.1", "0.4.0"}

// merge returns the list content with the additions that other installers made to current, which may be nil. Their
// plugins keep their positions. The keys and the plugins that content has are Causeway's, and replace current's.
//
// A runtime calls all plugins of a list in one CNI version, and a plugin built with libcni before 1.2 rejects 1.1.0.
// The agent cannot query the host's binaries. So a list with such additions has no cniVersions, and keeps a lower
// cniVersion. A list for an old runtime has no cniVersions either.
func merge(content []byte, current *conflist, oldRuntime bool) []byte {
	own, err := parseConflist(File, content)
	if err != nil {
		panic(err) // it is the result of Content
	}
	if current == nil {
		current = own
	}
	merged := &conflist{keys: maps.Clone(current.keys), plugins: mergePlugins(own, current)}
	maps.Copy(merged.keys, own.keys)
	extended := len(merged.chained()) > 0
	if extended || oldRuntime {
		delete(merged.keys, "cniVersions")
	}
	if version := current.keys["cniVersion"]; extended && slices.Contains(olderVersions, text(version)) {
		merged.keys["cniVersion"] = version
	}
	return merged.bytes()
}

// mergePlugins puts own's plugins, in their order, at the positions where current has one of them.
func mergePlugins(own, current *conflist) (out []map[string]json.RawMessage) {
	pending, end := own.plugins, 0
	for i, t := range current.types() {
		switch {
		case own.index(t) >= 0 && current.index(t) == i:
			out, pending = append(out, pending[0]), pending[1:]
			end = len(out)
		case t != "" && t != Plugin: // libcni rejects a list with an entry that has no type
			out = append(out, current.plugins[i])
		}
	}
	return slices.Insert(out, end, pending...)
}
