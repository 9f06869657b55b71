package wireguard

import (
	"errors"
	"slices"

	"github.com/causeway-net/causeway/internal/kernel/sysctl"
)

func (t *tunnel) writeSysctls(device string) error {
	sys := sysctl.Dir{Root: t.cfg.ProcSys}
	if t.family == 1 {
		dir := "net/ipv6/conf/" + device
		return errors.Join(sys.Set(dir+"/disable_ipv6", "0"), sys.Set(dir+"/forwarding", "1"), sys.Set(dir+"/accept_ra", "0"))
	}
	dir := "net/ipv4/conf/" + device
	// The reverse path check is loose, because a peer may start to encrypt before this node does.
	return errors.Join(sys.Set(dir+"/forwarding", "1"), sys.Set(dir+"/rp_filter", "2"), checkReversePathByMark(sys, device))
}

// checkReversePathByMark makes the reverse path check of the host's interfaces use the packet's mark. A clear packet
// from a pod has numbers.WireGuardMark, so its source is then looked up in the main table, as without WireGuard.
// Otherwise the lookup would find the tunnel, and a strict check would drop the packet.
func checkReversePathByMark(sys sysctl.Dir, device string) error {
	links, err := sys.ReversePathLinks()
	for _, name := range links {
		if err == nil && !slices.Contains([]string{"all", "default", "lo", device}, name) {
			err = sys.SetValidMark(name)
		}
	}
	return err
}
