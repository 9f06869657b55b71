package diagnostics

import (
	"fmt"
	"math/bits"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/causeway-net/causeway/internal/kernel/sysctl"
)

const (
	dropsInterval = 2 * time.Second
	// dropsWindow selects the last five intervals. Drops in two of them are reported; one burst belongs to a change of routes.
	dropsWindow = 0b11111
)

// reversePathDrops watches the kernel's count of packets that rp_filter has dropped, on a node with several uplinks and a
// strict filter. The routes do not show that fault: only the routers decide on which uplink a packet arrives.
type reversePathDrops struct {
	uplinks func() []string

	mu     sync.Mutex
	strict []string // the uplinks with a strict filter
	count  string   // the last value of the counter; empty if it is not watched
	rises  uint     // one bit for each interval in which the counter rose; bit 0 is the latest
}

func (r *reversePathDrops) sample() {
	var strict []string
	if uplinks := r.uplinks(); len(uplinks) > 1 {
		strict = strictLinks(uplinks)
	}
	count := ""
	if len(strict) > 0 {
		count = netstatCounter("IPReversePathFilter")
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	switch r.rises <<= 1; {
	case count == "":
		r.rises = 0
	case r.count != "" && count != r.count:
		r.rises |= 1
	}
	r.strict, r.count = strict, count
}

func (r *reversePathDrops) warnings() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	if bits.OnesCount(r.rises&dropsWindow) < 2 {
		return nil
	}
	return []string{fmt.Sprintf("rp_filter=1 on %s keeps dropping packets whose return route uses another interface; "+
		"set net.ipv4.conf.all.rp_filter=2, or give the node equal routes through all uplinks", strings.Join(r.strict, ", "))}
}

func strictLinks(links []string) []string {
	return slices.DeleteFunc(slices.Clone(links), func(link string) bool { return !(sysctl.Dir{}).StrictReversePath(link) })
}

// netstatCounter returns a counter of the calling thread's network namespace, or "" if it cannot be read. In the file
// each line of names is followed by a line of values.
func netstatCounter(name string) string {
	text, _ := os.ReadFile("/proc/thread-self/net/netstat")
	lines := strings.Split(string(text), "\n")
	for i := 0; i+1 < len(lines); i += 2 {
		values := strings.Fields(lines[i+1])
		if column := slices.Index(strings.Fields(lines[i]), name); column >= 0 && column < len(values) {
			return values[column]
		}
	}
	return ""
}
