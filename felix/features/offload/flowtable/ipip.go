package flowtable

import (
	"bufio"
	"bytes"
	"fmt"
	"os"
	"sync"

	"golang.org/x/sys/unix"
)

// ipipExcluded is the reason why tunl0 stays out of the flowtable on a kernel that bypassesIPIP.
const ipipExcluded = "this kernel offloads only IPIP tunnels with one remote address; use VXLAN"

// bypassesIPIP reports whether the kernel encapsulates offloaded IPIP flows itself, as it does since Linux 6.19. It then
// routes to the tunnel's remote address. tunl0 has none, so the kernel finds the loopback and refuses the flow.
//
// The symbol also identifies a backport. Call this only while the module ipip is loaded.
var bypassesIPIP = sync.OnceValue(func() bool {
	var name unix.Utsname
	var major, minor int
	if unix.Uname(&name) == nil {
		_, _ = fmt.Sscanf(unix.ByteSliceToString(name.Release[:]), "%d.%d", &major, &minor) // an unknown version is old
	}
	return major > 6 || major == 6 && minor >= 19 || hasSymbol("ipip_fill_forward_path")
})

func hasSymbol(name string) bool {
	f, err := os.Open("/proc/kallsyms")
	if err != nil {
		return false
	}
	defer f.Close()
	for lines, word := bufio.NewScanner(f), []byte(" "+name); lines.Scan(); {
		if bytes.Contains(lines.Bytes(), word) {
			return true
		}
	}
	return false
}
