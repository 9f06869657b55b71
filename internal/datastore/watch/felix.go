package watch

import (
	"encoding/json"
	"reflect"
	"slices"
	"strings"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/model"
)

// felixConfiguration is a validated FelixConfiguration. felixFields lists the supported fields.
type felixConfiguration struct {
	node   string         // empty for "default"
	values map[string]any // the converted values of the fields that are set, by JSON name

	wireGuardRequired bool
}

func (c *checker) felixConfiguration(f *v3.FelixConfiguration) felixConfiguration {
	out := felixConfiguration{values: map[string]any{}}
	node, isNode := strings.CutPrefix(f.Name, nodeConfiguration)
	switch {
	case isNode && node != "":
		out.node = node
	case f.Name != defaultConfiguration && f.Name != "":
		c.bad(".metadata.name", `is %q; must be "default" for the cluster or "node." and the name of a node: objects with a nodeSelector are not supported yet`, f.Name)
	}
	out.wireGuardRequired = c.wireGuardRequired(f, out.node != "")
	supported := map[string]bool{}
	for _, field := range felixFields(&f.Spec, &felixSettings{}) {
		if field.needsPolicy && !c.opt.Policy {
			continue
		}
		supported[field.name] = true
		if value, ok := field.parse(c); ok {
			out.values[field.name] = value
		}
	}
	c.dropEgressOverrides(&out)
	c.felixUnused(&f.Spec, supported)
	return out
}

// felixAsIs are values of other fields, in JSON, that ask for what is so anyway: those that
// Calico writes into "default" unasked, and
// what is plainly switched off.
var felixAsIs = map[string][]string{
	"floatingIPs":                    {`"Disabled"`},
	"reportingInterval":              {`"0s"`},
	"healthPort":                     {"9099"},
	"ipv6Support":                    {"true"},
	"usageReportingEnabled":          {"false"},
	"wireguardHostEncryptionEnabled": {"false"},
	"wireguardThreadingEnabled":      {"false"},
	"dnsPolicyMode":                  {`"DelayDNSResponse"`},
	"dnsLogsFileEnabled":             {"false"},
	"bpfEnabled":                     {"false"},
	"bpfConnectTimeLoadBalancing":    {`"TCP"`},
	"bpfHostNetworkedNATWithoutCTLB": {`"Enabled"`},
}

// felixUnused reports each field that is set and not acted on.
func (c *checker) felixUnused(s *v3.FelixConfigurationSpec, supported map[string]bool) {
	v := reflect.ValueOf(*s)
	for i := range v.NumField() {
		name, _, _ := strings.Cut(v.Type().Field(i).Tag.Get("json"), ",")
		if v.Field(i).IsZero() || supported[name] {
			continue
		}
		if as := felixAsIs[name]; as != nil {
			if text, err := json.Marshal(v.Field(i).Interface()); err == nil && slices.Contains(as, string(text)) {
				continue
			}
		}
		c.ignored(".spec."+name, notYet)
	}
}

// felix returns the snapshot's part of this node's FelixConfiguration.
func (b *builder) felix() model.Felix {
	configs := map[string]felixConfiguration{}
	given := map[string]Sourced{} // the object from which each field has its value
	for _, node := range []string{"", b.opt.Node} {
		for _, o := range b.felixConfigs {
			if v := o.value.(felixConfiguration); v.node == node {
				configs[node] = v
				for field := range v.values {
					given[field] = o
				}
			}
		}
	}
	settings := mergeFelixConfigurations(configs, b.opt.Node)
	b.dnsServers(&settings, given[fieldDNSServers])
	out := settings.dataplane
	b.wireGuard(&out.WireGuard, configs, given)
	b.egressConfiguration(&out, given)
	b.forced(given, "ipipEnabled", out.IPIPOff, "ipipMode", func(p model.Pool) model.EncapMode { return p.IPIPMode })
	b.forced(given, "vxlanEnabled", out.VXLANOff, "vxlanMode", func(p model.Pool) model.EncapMode { return p.VXLANMode })
	return out
}

// forced reports an encapsulation that is said to be on and that no pool asks for: Calico
// makes its device all the same.
func (b *builder) forced(given map[string]Sourced, field string, off bool, modeName string, mode func(model.Pool) model.EncapMode) {
	o, ok := given[field]
	if !ok || off || slices.ContainsFunc(b.s.Pools, func(p model.Pool) bool { return mode(p) != model.EncapNever }) {
		return
	}
	b.problem(o, true, ".spec."+field, "is true, but all IPPools have %s Never; the device is created only when a pool needs it", modeName)
}
