// Package capacity monitors the kernel tables that drop pods' packets when they are full:
// connection tracking, and the IPv4 and IPv6 neighbour tables. It changes no limit, because the
// limits belong to the host (kube-proxy sets that of conntrack).
package capacity

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/causeway-net/causeway/internal/fault"
	"github.com/causeway-net/causeway/internal/process/reconcile"
)

// The names of the tables, as in metrics.
const (
	Conntrack  = "conntrack"
	Neighbour4 = "neighbour_ipv4"
	Neighbour6 = "neighbour_ipv6"
)

const (
	interval = 10 * time.Second
	// overflowFor is how long a neighbour table counts as full after it refused an entry.
	overflowFor = time.Minute
)

// Table is the state of one kernel table.
type Table struct {
	Name           string
	Entries, Limit uint64
	// Full means that the kernel refuses new entries, or did so within the last minute.
	Full bool

	overflows uint64 // entries that a neighbour table has refused since boot
}

// Problem describes a table that is full or nearly full. It is empty otherwise.
func (t Table) Problem() string {
	switch {
	case t.Name == Conntrack && t.Full:
		return fmt.Sprintf("the conntrack table is full (%d of %d entries), and the kernel drops new connections", t.Entries, t.Limit)
	case t.Name == Conntrack && t.Limit > 0 && t.Entries*10 >= t.Limit*9:
		return fmt.Sprintf("the conntrack table is nearly full (%d of %d entries)", t.Entries, t.Limit)
	case t.Full:
		return fmt.Sprintf("the %s neighbour table is full (limit %d), and the kernel drops packets to new neighbours", t.family(), t.Limit)
	}
	return ""
}

// Remedy names the setting that raises the limit.
func (t Table) Remedy() string {
	if t.Name == Conntrack {
		return "raise net.netfilter.nf_conntrack_max on the host, or conntrack.maxPerCore of kube-proxy, which overwrites it"
	}
	return "raise net." + t.family() + ".neigh.default.gc_thresh3 on the host; the limit is for the host and all pods together"
}

func (t Table) family() string {
	if t.Name == Neighbour6 {
		return "ipv6"
	}
	return "ipv4"
}

// Monitor reads the tables. Its methods may be called from any goroutine.
type Monitor struct {
	log  *slog.Logger
	read func() ([]Table, error)
	now  func() time.Time

	mu         sync.Mutex
	last       map[string]Table
	overflowed map[string]time.Time
}

// New returns a Monitor for the process's network namespace. procSys is the directory of the sysctls.
func New(log *slog.Logger, procSys string) *Monitor {
	return &Monitor{
		log: log, now: time.Now, last: map[string]Table{}, overflowed: map[string]time.Time{},
		read: func() ([]Table, error) {
			tables, err := readNeighbours()
			conntrack, cerr := readConntrack(procSys)
			return append(conntrack, tables...), errors.Join(err, cerr)
		},
	}
}

func (m *Monitor) String() string { return "felix/capacity" }

// Run reads the tables periodically until ctx is cancelled, so that the time of an overflow is known.
func (m *Monitor) Run(ctx context.Context) error {
	loop := &reconcile.Loop{Name: "capacity", Log: m.log, Resync: interval, Apply: func(context.Context, bool) error {
		_, err := m.update()
		return err
	}}
	return loop.Init().Run(ctx)
}

// Tables reads the tables now. It omits a table that cannot be read; Run logs the error.
func (m *Monitor) Tables() []Table {
	tables, _ := m.update()
	return tables
}

// Faults returns a fault for each table that is full or nearly full.
func (m *Monitor) Faults() (out fault.List) {
	for _, t := range m.Tables() {
		kind := faultNearlyFull
		if t.Full {
			kind = faultFull
		}
		if problem := t.Problem(); problem != "" {
			out.Add(kind, fault.ThisNode, problem+": "+t.Remedy())
		}
	}
	return out
}

func (m *Monitor) update() ([]Table, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	tables, err := m.read()
	for i := range tables {
		t := &tables[i]
		last, known := m.last[t.Name]
		// Permanent neighbours do not count towards the limit, so only an overflow shows that their table is full.
		if known && t.overflows > last.overflows {
			m.overflowed[t.Name] = m.now()
		}
		t.Full = t.Full || m.now().Sub(m.overflowed[t.Name]) < overflowFor
		if t.Full && !last.Full {
			m.log.Warn("kernel table is full", "table", t.Name, "limit", t.Limit, "remedy", t.Remedy())
		}
		m.last[t.Name] = *t
	}
	return tables, err
}

var (
	faultFull = fault.Declare("kernel-table-full", fault.Critical,
		"The conntrack table or a neighbour table is full, and the kernel drops packets.", "Raise the sysctl that the message names.").HasAlert("CausewayKernelTableFull")
	faultNearlyFull = fault.Declare("conntrack-nearly-full", fault.Warning,
		"The conntrack table is more than 90 % full.", "Raise nf_conntrack_max, or kube-proxy's conntrack.maxPerCore.").HasAlert("CausewayConntrackNearlyFull")
)
