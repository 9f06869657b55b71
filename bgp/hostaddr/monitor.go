package hostaddr

import (
	"context"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"time"
)

// The intervals at which the directory is read, with and without reports in it.
const (
	activeInterval = 100 * time.Millisecond
	idleInterval   = 2 * time.Second
)

// Monitor follows the reports in a directory. It is safe for concurrent use.
type Monitor struct {
	log     *slog.Logger
	dir     string
	changed func()

	mu      sync.Mutex // guards the fields below
	reports []Report
	err     error
}

// NewMonitor reads the reports once, so that a restarted agent has the addresses in its first UPDATE (I3). Run calls
// changed when the result of Healthy changes.
func NewMonitor(log *slog.Logger, dir string, changed func()) *Monitor {
	m := &Monitor{log: log, dir: dir, changed: changed}
	m.refresh()
	return m
}

func (m *Monitor) String() string { return "host addresses" }

// Run reads the reports until ctx is cancelled.
func (m *Monitor) Run(ctx context.Context) error {
	for {
		interval := idleInterval
		if reports, _ := m.Reports(); len(reports) > 0 {
			interval = activeInterval
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(interval):
		}
		before := m.Healthy()
		m.refresh()
		if now := m.Healthy(); !slices.Equal(before, now) {
			m.log.Info("host addresses changed", "healthy", now)
			m.changed()
		}
	}
}

func (m *Monitor) refresh() {
	reports, err := load(m.dir)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.reports, m.err = reports, err
}

// Reports returns the reports, sorted by address, or why the directory cannot be read.
func (m *Monitor) Reports() ([]Report, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.reports, m.err
}

// Healthy returns the host routes to advertise, sorted.
func (m *Monitor) Healthy() []netip.Prefix {
	reports, _ := m.Reports()
	var out []netip.Prefix
	for _, r := range reports {
		if r.Local {
			out = append(out, r.Prefix())
		}
	}
	return out
}
