package check

import (
	"strings"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/takeover/detect"
)

// checkAWS finds pools that depend on Felix to disable EC2's source/destination check, which drops packets with pod
// addresses. The attribute stays disabled on existing instances.
func (c *checker) checkAWS(pools []model.Pool) {
	const field, problem = "awsSrcDstCheck", "Felix disables the source/destination check of EC2 instances, and Causeway does not."
	var places []string
	if strings.EqualFold(detect.FelixEnv(c.Calico.Env, field), "Disable") {
		places = append(places, "calico-node: FELIX_AWSSRCDSTCHECK")
	}
	for _, o := range c.converted { // convert.Settings has removed the fields that a variable overrides
		if o.GetKind() == v3.KindFelixConfiguration && strings.EqualFold(detect.Field(o, "spec", field), "Disable") {
			places = append(places, keyOf(o).String()+": .spec."+field)
		}
	}
	if len(places) == 0 {
		return
	}
	var routed []string
	for i := range pools {
		if p := &pools[i]; p.Allows(model.UseWorkload) && p.IPIPMode != model.EncapAlways && p.VXLANMode != model.EncapAlways {
			routed = append(routed, "IPPool "+p.Name)
		}
	}
	if len(routed) == 0 {
		c.differ(problem+" New nodes can send pod addresses only within tunnels.", "Keep the pools' mode Always, and use natOutgoing.", places...)
		return
	}
	c.block(problem+" New nodes would lose the unencapsulated traffic of these pools.",
		"Set ipipMode or vxlanMode to Always. Or disable the check when an instance starts, and set "+field+" to DoNothing.", append(routed, places...)...)
}
