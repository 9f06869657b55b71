package wireguard

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/causeway-net/causeway/internal/model"
)

func (t *tunnel) writeSysctls(device string) error {
	if t.family == 1 {
		dir := filepath.Join(t.cfg.ProcSys, "net/ipv6/conf", device)
		return errors.Join(setSysctl(dir, "disable_ipv6", "0"), setSysctl(dir, "forwarding", "1"), setSysctl(dir, "accept_ra", "0"))
	}
	conf := filepath.Join(t.cfg.ProcSys, "net/ipv4/conf")
	dir := filepath.Join(conf, device)
	// The reverse path check is loose, because a peer may start to encrypt before this node does.
	return errors.Join(setSysctl(dir, "forwarding", "1"), setSysctl(dir, "rp_filter", "2"), checkReversePathByMark(conf, device))
}

// checkReversePathByMark makes the reverse path check of the host's interfaces use the packet's mark. A clear packet
// from a pod has model.WireGuardMark, so its source is then looked up in the main table, as without WireGuard.
// Otherwise the lookup would find the tunnel, and a strict check would drop the packet.
func checkReversePathByMark(conf, device string) error {
	links, err := os.ReadDir(conf)
	if err != nil {
		return err
	}
	everywhere := sysctl(filepath.Join(conf, "all"), "rp_filter") != "0"
	for _, l := range links {
		name, dir := l.Name(), filepath.Join(conf, l.Name())
		if name == "all" || name == "default" || name == "lo" || name == device || strings.HasPrefix(name, model.WorkloadPrefix) {
			continue
		}
		if everywhere || sysctl(dir, "rp_filter") != "0" {
			if err := setSysctl(dir, "src_valid_mark", "1"); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
		}
	}
	return nil
}

func sysctl(dir, name string) string {
	b, _ := os.ReadFile(filepath.Join(dir, name)) // the write reports the error
	return strings.TrimSpace(string(b))
}

func setSysctl(dir, name, value string) error {
	if sysctl(dir, name) == value {
		return nil
	}
	if err := os.WriteFile(filepath.Join(dir, name), []byte(value), 0o644); err != nil {
		return fmt.Errorf("set a sysctl to %s: %w", value, err)
	}
	return nil
}
