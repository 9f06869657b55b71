package install

import "testing"

// The normal list gives a pod an address of each family that has a pool, so it cannot replace a list without IPv4.
func TestNormalizeKeepsFamilies(t *testing.T) {
	for section, want := range map[string]string{
		`"type": "host-local", "subnet": "usePodCidr"`:                                                 "",
		`"type": "host-local", "ranges": [[{"subnet": "usePodCidr"}], [{"subnet": "usePodCidrIPv6"}]]`: "",
		`"type": "host-local", "subnet": "usePodCidrIPv6"`:                                             "the section ipam",
		`"type": "calico-ipam", "assign_ipv4": "false", "assign_ipv6": "true"`:                         "the section ipam",
	} {
		c := calicoHost(t, nil)
		put(t, c.ConfDir, TakeoverFile, `{"name": "`+Network+`", "cniVersion": "0.3.1", "plugins": [{"type": "causeway-cni", "ipam": {`+section+`}}]}`)
		if got, err := c.Normalize(); got != want || err != nil {
			t.Errorf("%s: kept for %q, %v; want %q", section, got, err, want)
		}
	}
}
