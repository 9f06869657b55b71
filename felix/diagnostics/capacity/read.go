package capacity

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
)

// readConntrack returns no table while the module is not loaded.
func readConntrack(procSys string) ([]Table, error) {
	t := Table{Name: Conntrack}
	for name, value := range map[string]*uint64{"nf_conntrack_count": &t.Entries, "nf_conntrack_max": &t.Limit} {
		text, err := os.ReadFile(filepath.Join(procSys, "net/netfilter", name))
		if errors.Is(err, fs.ErrNotExist) {
			return nil, nil
		}
		if err == nil {
			*value, err = strconv.ParseUint(strings.TrimSpace(string(text)), 10, 64)
		}
		if err != nil {
			return nil, fmt.Errorf("sysctl net.netfilter.%s: %w", name, err)
		}
	}
	// Entries expire all the time, so a table that overflows is often slightly below its limit.
	t.Full = t.Limit > 0 && t.Entries >= t.Limit-t.Limit/1000
	return []Table{t}, nil
}

// Attributes of RTM_NEWNEIGHTBL and offsets in them, from include/uapi/linux/neighbour.h.
const (
	ndtaThresh3 = 4
	ndtaConfig  = 5
	ndtaStats   = 7

	entriesOffset    = 4  // ndt_config.ndtc_entries
	tableFullsOffset = 80 // ndt_stats.ndts_table_fulls
)

// readNeighbours reads the neighbour tables, which all network namespaces share. Unlike the
// sysctls and /proc/net/stat, netlink shows them in every namespace.
func readNeighbours() ([]Table, error) {
	messages, err := nlmsg.RetryDump(func() ([][]byte, error) {
		req := nl.NewNetlinkRequest(unix.RTM_GETNEIGHTBL, unix.NLM_F_DUMP)
		req.AddRawData(make([]byte, 4)) // struct ndtmsg, all families
		return req.Execute(unix.NETLINK_ROUTE, unix.RTM_NEWNEIGHTBL)
	})
	if err != nil {
		return nil, fmt.Errorf("neighbour tables: %w", err)
	}
	var out []Table
	for _, m := range messages {
		t, ok := parseNeighbourTable(m)
		// With many links the dump has several parts. Linux 6.1 repeats the table in each (neightbl_dump_info).
		repeated := len(out) > 0 && out[len(out)-1].Name == t.Name
		if ok && !repeated {
			out = append(out, t)
		}
	}
	return out, nil
}

// parseNeighbourTable returns false for the messages with a link's parameters, which have no limit.
func parseNeighbourTable(m []byte) (t Table, ok bool) {
	if len(m) < 4 {
		return t, false
	}
	t.Name = map[byte]string{unix.AF_INET: Neighbour4, unix.AF_INET6: Neighbour6}[m[0]]
	for kind, data := range nlmsg.Attributes(m[4:]) {
		switch {
		case kind == ndtaThresh3 && len(data) >= 4:
			t.Limit, ok = uint64(binary.NativeEndian.Uint32(data)), true
		case kind == ndtaConfig && len(data) >= entriesOffset+4:
			t.Entries = uint64(binary.NativeEndian.Uint32(data[entriesOffset:]))
		case kind == ndtaStats && len(data) >= tableFullsOffset+8:
			t.overflows = binary.NativeEndian.Uint64(data[tableFullsOffset:])
		}
	}
	return t, ok && t.Name != ""
}
