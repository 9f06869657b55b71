package hostlocal

import (
	"errors"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"strings"

	"github.com/causeway-net/causeway/internal/model"
)

// DataDir is the default of Config.DataDir.
const DataDir = "/var/lib/cni/networks"

// Dir is the directory of one network. Each reservation is a file that is named after the address. It has the
// container's ID and, except in old versions, the interface (plugins/ipam/host-local/backend/disk).
type Dir string

const separator = "\r\n"

// Reservations has the owner of each address.
type Reservations map[netip.Addr]model.AttachmentKey

func (d Dir) path(name string) string { return filepath.Join(string(d), name) }

func ignoreMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// Read returns the reservations. A file that a crash left empty has the zero owner.
func (d Dir) Read() (Reservations, error) {
	entries, err := os.ReadDir(string(d))
	if err != nil {
		return nil, ignoreMissing(err)
	}
	out := Reservations{}
	for _, e := range entries {
		addr, err := netip.ParseAddr(e.Name())
		if err != nil {
			continue
		}
		data, err := os.ReadFile(d.path(e.Name()))
		if err == nil {
			container, ifName, _ := strings.Cut(strings.TrimSpace(string(data)), separator)
			out[addr] = model.AttachmentKey{ContainerID: container, IfName: ifName}
		} else if ignoreMissing(err) != nil {
			return nil, err
		}
	}
	return out, nil
}

// Replace makes want the only reservations. The directory must be fenced.
func (d Dir) Replace(want Reservations) error {
	have, err := d.Read()
	if err != nil {
		return err
	}
	var errs []error
	for addr, owner := range want {
		if old, ok := have[addr]; !ok || old != owner {
			errs = append(errs, os.WriteFile(d.path(addr.String()), []byte(owner.ContainerID+separator+owner.IfName), 0o600))
		}
	}
	for addr := range have {
		if _, ok := want[addr]; !ok {
			errs = append(errs, ignoreMissing(os.Remove(d.path(addr.String()))))
		}
	}
	return errors.Join(errs...)
}

// Fence makes each later call of host-local fail, so that it cannot assign an address from outdated reservations.
// It replaces the lock file with a directory, which host-local cannot open with O_CREAT.
func (d Dir) Fence() error {
	if d.Fenced() {
		return nil
	}
	return errors.Join(ignoreMissing(os.Remove(d.path("lock"))), os.MkdirAll(d.path("lock"), 0o755))
}

// Fenced reports whether Fence is in effect.
func (d Dir) Fenced() bool {
	info, err := os.Stat(d.path("lock"))
	return err == nil && info.IsDir()
}

// Unfence reverses Fence.
func (d Dir) Unfence() error {
	if !d.Fenced() {
		return nil
	}
	return os.Remove(d.path("lock"))
}
