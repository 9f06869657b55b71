package status

import (
	"strings"

	"github.com/causeway-net/causeway/internal/text/plural"
)

// FlowOffload is the flowtable as the kernel has it.
type FlowOffload struct {
	// Inactive is the reason why the kernel has no flowtable of the agent. The next four fields are then empty.
	Inactive   string   `json:"inactive,omitempty"`
	Pods       int      `json:"pods"`                 // pod interfaces in the flowtable
	Interfaces []string `json:"interfaces,omitempty"` // its tunnels and data interfaces
	// Multipath has the interfaces on which a connection sends where it receives, so that both directions are offloaded.
	Multipath []string `json:"multipath,omitempty"`
	// Connections counts the offloaded conntrack entries. It is nil if they were not counted.
	Connections *int `json:"connections,omitempty"`
	// Excluded maps the interfaces that are kept out of the flowtable to the reason.
	Excluded map[string]string `json:"excluded,omitempty"`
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
	if len(f.Excluded) > 0 {
		text += "; " + plural.Count(len(f.Excluded), "interface", "interfaces") + " excluded (--json has the reasons)"
	}
	return row("%s", text)
}
