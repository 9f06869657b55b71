// Package hostaddr owns the host addresses: addresses that several nodes serve while a local health check passes, such
// as the API server's.
//
// Two processes share the work. `causeway host-address` (package checker) runs the check and makes the address local. It
// needs no datastore, so kubelet reaches its own node's API server before any agent runs. It writes a Report after each
// check. The agent's Monitor reads the reports, and the node's only BGP speaker advertises the addresses.
package hostaddr

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/process/rundir"
)

// DirName is the directory of the reports inside the run directory. Each file is named after its address.
const DirName = "host-addresses"

// Report is the state of one address. Writer and reader may be of different releases, so keys can only be added.
type Report struct {
	Address netip.Addr `json:"-"`
	// Local is set while the kernel delivers the address's packets to this host.
	Local bool `json:"local"`
	// Error is why the address is not local, or why the kernel could not be changed.
	Error string `json:"error,omitempty"`
	// Expires is the Uptime after which the checker counts as dead.
	Expires time.Duration `json:"expires"`
}

// Uptime reads a clock that all processes share. Unlike the wall clock it does not step when NTP starts after a boot.
func Uptime() time.Duration {
	var now unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_MONOTONIC, &now) // fails only for an unknown clock
	return time.Duration(now.Nano())
}

// ParseAddress parses an address that can be a host address.
func ParseAddress(text string) (netip.Addr, error) {
	addr, err := netip.ParseAddr(text)
	if err != nil || !addr.IsGlobalUnicast() || addr.Is4In6() || addr.Zone() != "" {
		return netip.Addr{}, fmt.Errorf("%q: want a routable unicast address without a prefix length, such as 192.0.2.10", text)
	}
	return addr, nil
}

// Prefix returns the host route of the address.
func (r Report) Prefix() netip.Prefix { return netip.PrefixFrom(r.Address, r.Address.BitLen()) }

// Save writes the report into dir.
func (r Report) Save(dir string) error {
	data, err := json.Marshal(r)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	return rundir.Save(filepath.Join(dir, r.Address.String()), data)
}

// Remove deletes the report from dir.
func (r Report) Remove(dir string) error {
	return os.RemoveAll(filepath.Join(dir, r.Address.String()))
}

// load returns the reports in dir, sorted by address. One that is unreadable or expired has an Error and is not Local.
func load(dir string) ([]Report, error) {
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	var reports []Report
	for _, entry := range entries {
		addr, err := ParseAddress(entry.Name())
		if err != nil || addr.String() != entry.Name() {
			continue // a temporary file
		}
		report, err := read(filepath.Join(dir, entry.Name()))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			report = Report{Error: err.Error()}
		}
		report.Address = addr
		reports = append(reports, report)
	}
	slices.SortFunc(reports, func(a, b Report) int { return a.Address.Compare(b.Address) })
	return reports, nil
}

func read(path string) (report Report, err error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return report, err
	}
	if err := json.Unmarshal(data, &report); err != nil {
		return report, fmt.Errorf("%s: %w", path, err)
	}
	if Uptime() > report.Expires {
		return report, errors.New("`causeway host-address` has stopped reporting; check its pod or service")
	}
	return report, nil
}
