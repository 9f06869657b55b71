package status

import (
	"cmp"
	"strings"

	"github.com/causeway-net/causeway/internal/text/plural"
)

// The paths of the offload.
const (
	OffloadFlowtable = "flowtable"
	OffloadEBPF      = "eBPF"
)

// FlowOffload is the offload as the kernel has it.
type FlowOffload struct {
	Path string `json:"path,omitempty"` // empty from an agent before 0.7.0, which has only the flowtable
	// Inactive is the reason why the kernel has neither a flowtable nor programs of the agent. The next four fields are then empty.
	Inactive   string   `json:"inactive,omitempty"`
	Pods       int      `json:"pods"`                 // pod interfaces with the offload
	Interfaces []string `json:"interfaces,omitempty"` // its tunnels and data interfaces
	// Multipath has the interfaces on which a connection sends where it receives, so that both directions are offloaded.
	Multipath []string `json:"multipath,omitempty"`
	// Connections counts the offloaded conntrack entries. It is nil if they were not counted.
	Connections *int `json:"connections,omitempty"`
	// Excluded maps the interfaces that are kept out of the offload to the reason.
	Excluded map[string]string `json:"excluded,omitempty"`
	// Packets counts the packets that the eBPF path has forwarded since the agent started.
	Packets uint64 `json:"packets,omitempty"`
	// Flushes counts how often all connections returned to the normal path since the agent started.
	Flushes uint64 `json:"flushes"`
}

func formatFlowOffload(st *Status) []string {
	f := st.FlowOffload
	switch {
	case f == nil:
		return nil
	case f.Inactive != "":
		return row("inactive: %s", f.Inactive)
	}
	parts := append([]string{plural.Count(f.Pods, "pod", "pods")}, f.Interfaces...)
	text := strings.Join(parts, ", ")
	if f.Connections != nil {
		text = plural.Count(*f.Connections, "connection", "connections") + "; " + text
	}
	if f.Path == OffloadEBPF {
		text = plural.Count(int(f.Packets), "packet", "packets") + ", " + text
	}
	if len(f.Excluded) > 0 {
		text += "; " + plural.Count(len(f.Excluded), "interface", "interfaces") + " excluded (--json has the reasons)"
	}
	return row("%s: %s", cmp.Or(f.Path, OffloadFlowtable), text)
}
