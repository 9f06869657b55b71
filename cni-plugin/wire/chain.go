package wire

const (
	// Plugin is the CNI type, and so the file name, of Causeway's plugin.
	Plugin = "causeway-cni"
	// ChainPlugin is the type of an entry that stands for Plugin followed by Chained. Its binary is a copy of Plugin's.
	//
	// It has its own name because runtimes and Multus keep copies of a list, which outlive a rollback. An older
	// release replaces Plugin with a binary that would ignore host ports and limits, but leaves this one.
	ChainPlugin = "causeway-chain"
)

// Standard is a plugin of github.com/containernetworking/plugins that acts on one capability argument.
type Standard struct{ Type, Capability string }

// The standard plugins that follow Plugin in the installed list.
var (
	Portmap   = Standard{"portmap", "portMappings"}
	Bandwidth = Standard{"bandwidth", "bandwidth"}
	Chained   = []Standard{Portmap, Bandwidth} // in the order of ADD
)

// Entry returns the plugin's entry in a network configuration list.
func (s Standard) Entry() map[string]any {
	entry := map[string]any{"type": s.Type, "capabilities": map[string]bool{s.Capability: true}}
	if s == Portmap {
		entry["snat"] = true
	}
	return entry
}
