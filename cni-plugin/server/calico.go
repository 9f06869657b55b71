package server

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/causeway-net/causeway/cni-plugin/veth"
	"github.com/causeway-net/causeway/cni-plugin/wire"
	"github.com/causeway-net/causeway/internal/fault"
	"github.com/causeway-net/causeway/internal/model"
)

// This file handles the keys of Calico's network configuration (NetConf in its cni-plugin/pkg/types).

// calicoIPAM is the "ipam" section of a network configuration whose IPAM type is calico-ipam.
type calicoIPAM struct {
	Type       string   `json:"type"`
	AssignIPv4 string   `json:"assign_ipv4"` // default "true"
	AssignIPv6 string   `json:"assign_ipv6"` // default "false"
	IPv4Pools  []string `json:"ipv4_pools"`
	IPv6Pools  []string `json:"ipv6_pools"`
	podCIDR    bool     // the section is host-local's
}

const calicoIPAMType = "calico-ipam"

func parseCalicoIPAM(section json.RawMessage) (*calicoIPAM, error) {
	c := &calicoIPAM{AssignIPv4: "true", AssignIPv6: "false"}
	if err := json.Unmarshal(section, c); err != nil {
		return nil, invalid("ipam: want strings in assign_ipv4 and assign_ipv6, and lists of strings in ipv4_pools and ipv6_pools: %v", err)
	}
	for key, value := range map[string]string{"assign_ipv4": c.AssignIPv4, "assign_ipv6": c.AssignIPv6} {
		if value != "true" && value != "false" {
			return nil, invalid(`ipam.%s %s: want "true" or "false"`, key, wire.Quote(value))
		}
	}
	if c.AssignIPv4 == "false" && c.AssignIPv6 == "false" {
		return nil, invalid(`ipam: a pod would get no address; set assign_ipv4 or assign_ipv6 to "true"`)
	}
	return c, nil
}

// restrict applies the section's IP families and pools to a request. Pools from annotations take precedence.
func (c *calicoIPAM) restrict(req *model.AddressRequest) {
	req.SkipIPv4, req.SkipIPv6, req.PodCIDR = c.AssignIPv4 == "false", c.AssignIPv6 == "false", c.podCIDR
	if len(req.IPv4Pools) == 0 {
		req.IPv4Pools = c.IPv4Pools
	}
	if len(req.IPv6Pools) == 0 {
		req.IPv6Pools = c.IPv6Pools
	}
}

// forwarding returns the pod's IP forwarding mode. byDefault applies if allow_ip_forwarding is unset.
func (c *conf) forwarding(byDefault bool) veth.Forwarding {
	switch allow := c.ContainerSettings.AllowIPForwarding; {
	case allow == nil && !byDefault:
		return veth.ForwardingDefault
	case allow == nil || *allow:
		return veth.ForwardingOn
	}
	return veth.ForwardingOff
}

// appliedKeys are the keys that the plugin or the runtime acts on.
var appliedKeys = []string{
	"cniVersion", "cniVersions", "name", "type", "capabilities", "runtimeConfig", "args", "prevResult", "dns",
	"socket", "mtu", "num_queues", "container_settings.allow_ip_forwarding", "feature_control.ip_addrs_no_ipam",
	"ipam.type", "ipam.assign_ipv4", "ipam.assign_ipv6", "ipam.ipv4_pools", "ipam.ipv6_pools", "ipam.subnet", "ipam.ranges",
}

const unsupported = "not supported"

// ignoredBecause explains why a key is not applied.
func ignoredBecause(key string) string {
	switch {
	case strings.HasPrefix(key, "log_"):
		return "the agent writes the log, see --log-level"
	case strings.HasPrefix(key, "etcd_"), key == "datastore_type", key == "kubernetes", key == "policy":
		return "only the agent uses the datastore, see --datastore"
	case strings.HasPrefix(key, "nodename"), key == "hostname":
		return "see the agent's --node-name"
	case key == "policy_setup_timeout_seconds", key == "endpoint_status_dir":
		return "ADD always waits for the pod's policy"
	case key == "readiness_gates":
		return "ADD waits only for the agent"
	case key == "include_default_routes":
		return "a pod always gets default routes"
	}
	return unsupported
}

// ignoredKeys returns the keys of a configuration that have no effect, sorted, each with the reason.
func ignoredKeys(stdin []byte) (out []string) {
	var keys map[string]any
	if json.Unmarshal(stdin, &keys) != nil {
		return nil
	}
	if keys["type"] == "calico" { // a copy that Multus or the runtime has kept; Calico needs these keys after a revert
		maps.DeleteFunc(keys, func(key string, _ any) bool { return ignoredBecause(key) != unsupported || key == "calico_api_group" })
	}
	for _, name := range []string{"container_settings", "feature_control", "ipam"} {
		section, _ := keys[name].(map[string]any)
		delete(keys, name)
		for key, value := range section {
			keys[name+"."+key] = value
		}
	}
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		if !slices.Contains(appliedKeys, key) && !strings.HasPrefix(key, "cni.dev/") && keys[key] != nil && keys[key] != false {
			out = append(out, fmt.Sprintf("%s (%s)", wire.Quote(key), ignoredBecause(key)))
		}
	}
	return out
}

// Limits on the size of the result of Faults.
const (
	maxWarnedNetworks = 20
	maxWarnedKeys     = 20
)

// keyWarnings holds one warning for each network whose last ADD had ignored keys.
type keyWarnings struct {
	mu        sync.Mutex
	byNetwork map[string]string
}

// noteIgnoredKeys records the ignored keys of an ADD, and logs them when they change.
func (s *Server) noteIgnoredKeys(r *request) {
	keys := ignoredKeys(r.Stdin)
	if len(keys) > maxWarnedKeys {
		keys = append(keys[:maxWarnedKeys], "and more")
	}
	text := strings.Join(keys, ", ")
	w := &s.ignored
	w.mu.Lock()
	defer w.mu.Unlock()
	old, known := w.byNetwork[r.conf.Name]
	switch {
	case text == "":
		delete(w.byNetwork, r.conf.Name)
	case text != old && (known || len(w.byNetwork) < maxWarnedNetworks):
		w.byNetwork[r.conf.Name] = text
		s.Log.Warn("keys of the network configuration are ignored", "network", r.conf.Name, "keys", text)
	}
}

// Faults reports the keys of network configurations that have no effect.
func (s *Server) Faults() (out fault.List) {
	w := &s.ignored
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, network := range slices.Sorted(maps.Keys(w.byNetwork)) {
		out.Addf(faultKeysIgnored, fault.ThisNode, "network configuration %s: these keys are ignored, remove them: %s", network, w.byNetwork[network])
	}
	return out
}

var faultKeysIgnored = fault.Declare("cni-keys-ignored", fault.Info,
	"A network configuration has keys without an effect.", "Remove the keys.")
