package takeover

import "strconv"

// UsesPodCIDR reports whether Calico routes each Node's podCIDRs and ignores IPAMBlocks. Its addresses then come from
// the plugin host-local.
func (c Calico) UsesPodCIDR() bool {
	use, _ := strconv.ParseBool(c.Env["USE_POD_CIDR"]) // calico-node does not start with an invalid value
	return use
}
