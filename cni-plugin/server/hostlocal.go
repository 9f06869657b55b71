package server

import (
	"encoding/json"
	"strconv"

	"github.com/causeway-net/causeway/internal/calico/hostlocal"
)

// parseHostLocal reads the section "ipam" of a Calico that used podCIDRs. The section selects the families, and
// the IPPools that use podCIDRs.
func parseHostLocal(section json.RawMessage) (*calicoIPAM, error) {
	var c hostlocal.Config
	if err := json.Unmarshal(section, &c); err != nil {
		return nil, invalid("ipam: %v", err)
	}
	v4, v6, err := c.Families()
	if err != nil {
		return nil, invalid("ipam: %v. Causeway assigns addresses from its own IPPools; remove the section, which has type %q", err, hostlocal.Type)
	}
	return &calicoIPAM{AssignIPv4: strconv.FormatBool(v4), AssignIPv6: strconv.FormatBool(v6), podCIDR: true}, nil
}
