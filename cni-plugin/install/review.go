package install

import (
	"cmp"
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/causeway-net/causeway/cni-plugin/wire"
)

// meshPlugins are removed from the host together with their installers.
var meshPlugins = []string{"istio-cni", "linkerd-cni", "kuma-cni"}

// A network is a configuration file, with the default network of Multus resolved.
type network struct {
	name    string    // of the file
	manager string    // the program that generates the file from another one: "Multus", "istio-cni" or ""
	list    *conflist // the file; empty if it is invalid
	primary *conflist // the list that creates the pod's first interface; nil if it is not in this directory
	copied  bool      // primary is a copy within Multus's file
}

func readNetwork(dir, name string) network {
	n := network{name: name, list: readOrEmpty(filepath.Join(dir, name))}
	n.primary = n.list
	i := max(n.list.index("multus"), n.list.index("multus-shim"))
	switch {
	case i >= 0:
		n.manager = "Multus"
		n.primary, n.copied = defaultNetwork(dir, n.list.plugins[i])
	case strings.Contains(name, "multus"):
		n.manager = "Multus"
	case ownedByIstio(name):
		n.manager = "istio-cni"
	}
	return n
}

// ownedByIstio recognises the copy of the primary list that Istio writes with its option istioOwnedCNIConfig.
func ownedByIstio(path string) bool { return strings.Contains(filepath.Base(path), "istio-cni") }

func readOrEmpty(path string) *conflist {
	if l, err := readConflist(path); err == nil {
		return l
	}
	return &conflist{path: path}
}

// defaultNetwork returns the list that Multus calls for a pod's first interface, and whether Multus has a copy of it.
// It returns nil for a NetworkAttachmentDefinition and for other directories, which the agent cannot read.
func defaultNetwork(dir string, multus map[string]json.RawMessage) (l *conflist, copied bool) {
	if ref := text(multus["clusterNetwork"]); ref != "" {
		// The path is that in Multus's container. Its own networks are in /etc/cni/multus/net.d.
		if name := filepath.Base(ref); isConfFile(name) && strings.HasSuffix(filepath.Dir(ref), "/cni/net.d") {
			return readOrEmpty(filepath.Join(dir, name)), false
		}
		return nil, false
	}
	var delegates []json.RawMessage
	if json.Unmarshal(multus["delegates"], &delegates) != nil || len(delegates) == 0 {
		return nil, false // the daemon's own configuration can have the default network
	}
	l, err := parseConflist("", delegates[0])
	if err != nil {
		return &conflist{}, true
	}
	divertCopy(dir, l)
	return l, true
}

func (n network) callsCauseway() bool { return n.primary != nil && n.primary.index(Plugin) >= 0 }

// remedy never removes a file that another program manages.
func (n network) remedy() string {
	if n.manager == "" {
		return "correct it on the host"
	}
	return "restart the pod of " + n.manager + " on this node"
}

// review returns a warning for each reason why a pod would not get Causeway's network with all its chained plugins.
func review(dir string) (out []string) {
	var first *network // the runtime's
	for _, name := range confFiles(dir) {
		n := readNetwork(dir, name)
		if first == nil {
			first = &n
		}
		switch {
		case name >= File || n.primary == nil || n.callsCauseway():
		case n.manager != "" && name == first.name:
			out = append(out, fmt.Sprintf("%s: the default network of %s is not Causeway; select %s in its settings if they name a file, and %s", name, n.manager, File, n.remedy()))
		case n.manager != "":
		case name == first.name || first.manager == "" && !first.callsCauseway():
			out = append(out, fmt.Sprintf("%s sorts before %s: the container runtime uses that one; remove it on the host", name, File))
		case first.manager != "":
			out = append(out, fmt.Sprintf("%s sorts before %s: %s selects that one as the default network when it starts; remove it on the host", name, File, first.manager))
		}
	}
	if err := (Calico{ConfDir: dir}).BypassesMultus(); err != nil {
		out = append(out, fmt.Sprintf("%v; rename it to 05-causeway.conflist on the host, and restart the pod of Multus on this node", err))
	}
	if first != nil && first.callsCauseway() {
		out = append(out, first.outdated(dir)...)
	}
	return out
}

// outdated compares the runtime's network with the other lists that call Causeway's plugin.
func (n network) outdated(dir string) (out []string) {
	var elsewhere []string
	for _, l := range listsWith(dir, Plugin) {
		name := filepath.Base(l.path)
		elsewhere = append(elsewhere, l.types()...)
		if name > File && !exists(l.path+aside) {
			continue // a further network
		}
		if skipped := missing(l.chained(), slices.Concat(n.list.types(), n.primary.types())); len(skipped) > 0 {
			out = append(out, fmt.Sprintf("new pods start without the plugin %s: it is in %s, but the container runtime uses %s; %s", strings.Join(skipped, ", "), name, n.name, n.remedy()))
		}
		if name == File && l.socket() != n.primary.socket() {
			out = append(out, fmt.Sprintf("%s calls the agent at %s, but it listens on %s; %s", n.name, n.primary.socket(), l.socket(), n.remedy()))
		}
		if name == File && n.copied && len(l.chained()) == 0 && l.keys["cniVersions"] == nil && n.primary.keys["cniVersions"] != nil {
			out = append(out, fmt.Sprintf("%s selects CNI 1.1.0, which the container runtime may reject; %s", n.name, n.remedy()))
		}
	}
	for _, plugin := range missing(n.primary.types(), elsewhere) {
		if n.copied && slices.Contains(meshPlugins, plugin) {
			out = append(out, fmt.Sprintf("%s still calls the plugin %s, which %s no longer has; %s", n.name, plugin, File, n.remedy()))
		}
	}
	return out
}

// socket returns the agent's socket in a list that calls Causeway's plugin.
func (l *conflist) socket() string {
	return cmp.Or(text(l.plugins[l.index(Plugin)]["socket"]), wire.DefaultSocket)
}

// remainingCopies returns a note for each file of another program that depends on Causeway's removed configuration.
func remainingCopies(dir string) (out []string) {
	for _, name := range confFiles(dir) {
		if n := readNetwork(dir, name); n.manager != "" && n.primary != nil && (n.callsCauseway() || len(n.primary.plugins) == 0) {
			out = append(out, fmt.Sprintf("network configuration %s still refers to Causeway; when the next network is installed, %s", filepath.Join(dir, name), n.remedy()))
		}
	}
	return out
}
