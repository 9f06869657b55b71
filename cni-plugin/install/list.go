package install

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
)

// conflist is a network configuration list. Unknown keys are preserved.
type conflist struct {
	path    string
	source  []byte // the file as it was read
	keys    map[string]json.RawMessage
	plugins []map[string]json.RawMessage
}

func text(raw json.RawMessage) (s string) {
	_ = json.Unmarshal(raw, &s) // another type is the empty string
	return s
}

func encode(v any) json.RawMessage {
	data, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		panic(err) // only strings, booleans and decoded JSON are encoded
	}
	return data
}

// readConflist also reads a file with a single plugin.
func readConflist(path string) (*conflist, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	return parseConflist(path, data)
}

func parseConflist(path string, data []byte) (*conflist, error) {
	l := &conflist{path: path, source: data}
	err := json.Unmarshal(data, &l.keys)
	if err == nil && l.keys["plugins"] != nil {
		err = json.Unmarshal(l.keys["plugins"], &l.plugins)
	} else if err == nil {
		l.plugins = append(l.plugins, l.keys)
		l.keys = pick(l.keys, "name", "cniVersion")
	}
	if err != nil {
		return nil, fmt.Errorf("network configuration %s: %w", path, err)
	}
	l.expand()
	return l, nil
}

// index returns the position of a plugin in the chain, or -1.
func (l *conflist) index(plugin string) int {
	return slices.IndexFunc(l.plugins, func(p map[string]json.RawMessage) bool { return text(p["type"]) == plugin })
}

func pick(from map[string]json.RawMessage, keys ...string) map[string]json.RawMessage {
	out := maps.Clone(from)
	maps.DeleteFunc(out, func(key string, _ json.RawMessage) bool { return !slices.Contains(keys, key) })
	return out
}

func object(raw json.RawMessage) (out map[string]json.RawMessage) {
	_ = json.Unmarshal(raw, &out) // another type has no keys
	return out
}

// types returns the types of the plugins, in the order of the chain.
func (l *conflist) types() (out []string) {
	for _, p := range l.plugins {
		out = append(out, text(p["type"]))
	}
	return out
}

// chained returns the types of the plugins that neither Causeway nor Calico installs.
func (l *conflist) chained() []string {
	return slices.DeleteFunc(l.types(), func(t string) bool { return t == calicoPlugin || slices.Contains(Programs, t) })
}

func (l *conflist) bytes() []byte {
	if len(l.plugins) == 1 && isConfFile(l.path) && filepath.Ext(l.path) != ".conflist" { // libcni expects a single plugin
		single := maps.Clone(l.plugins[0])
		maps.Copy(single, pick(l.keys, "name", "cniVersion"))
		return append(encode(single), '\n')
	}
	keys := maps.Clone(l.keys)
	keys["plugins"] = encode(l.plugins)
	return append(encode(keys), '\n')
}

// sameJSON ignores white space and the order of keys, which every installer changes.
func sameJSON(a, b []byte) bool {
	var x, y any
	return json.Unmarshal(a, &x) == nil && json.Unmarshal(b, &y) == nil && reflect.DeepEqual(x, y)
}

func isConfFile(name string) bool {
	return slices.Contains([]string{".conf", ".conflist", ".json"}, filepath.Ext(name))
}

// confFiles returns the names of the network configurations in dir, in the runtime's order of preference
// (libcni.ConfFiles).
func confFiles(dir string) (names []string) {
	entries, _ := os.ReadDir(dir) // sorted
	for _, e := range entries {
		if !e.IsDir() && isConfFile(e.Name()) {
			names = append(names, e.Name())
		}
	}
	return names
}

// listsWith returns the valid configurations in dir that call plugin, in the order of confFiles.
func listsWith(dir, plugin string) (out []*conflist) {
	for _, name := range confFiles(dir) {
		if l, err := readConflist(filepath.Join(dir, name)); err == nil && l.index(plugin) >= 0 {
			out = append(out, l)
		}
	}
	return out
}
