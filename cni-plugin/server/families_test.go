package server

import (
	"strings"
	"testing"
)

func TestFamilies(t *testing.T) {
	const dualStack, onlyIPv4 = `"ipam":{"type":"calico-ipam","assign_ipv6":"true"}`, `"ipam":{"type":"calico-ipam"}`
	for name, c := range map[string]struct {
		ipam, pod, namespace string
		skip4, skip6, each   bool
		err                  string
	}{
		"no annotation":                    {ipam: dualStack},
		"the pod's":                        {ipam: dualStack, pod: `["IPv6"]`, skip4: true, each: true},
		"the namespace's over assign_ipv6": {ipam: onlyIPv4, namespace: `["IPv4","IPv6"]`, each: true},
		"the pod's over the namespace's":   {ipam: dualStack, pod: `["IPv4"]`, namespace: `["IPv6"]`, skip6: true, each: true},
		"an unknown family":                {ipam: dualStack, namespace: `["IPv5"]`, err: "ipFamilies of the namespace"},
		"an empty list":                    {ipam: dualStack, pod: `[]`, err: "the list is empty"},
		"no list":                          {ipam: dualStack, pod: `IPv4`, err: "want a JSON list"},
	} {
		t.Run(name, func(t *testing.T) {
			conf, err := parseConf("ADD", []byte(`{"cniVersion":"1.0.0","name":"n","type":"causeway-cni",`+c.ipam+`}`))
			if err != nil {
				t.Fatal(err)
			}
			of := Workload{Known: true, NamespaceAnnotations: map[string]string{annotationFamilies: c.namespace}}
			if c.pod != "" {
				of.Annotations = map[string]string{annotationFamilies: c.pod}
			}
			req, _, err := conf.request(podArgs{}, of)
			switch {
			case c.err != "":
				if err == nil || !strings.Contains(err.Error(), c.err) {
					t.Errorf("error %v, want %q", err, c.err)
				}
			case err != nil || req.SkipIPv4 != c.skip4 || req.SkipIPv6 != c.skip6 || req.EachFamily != c.each:
				t.Errorf("%+v, %v", req, err)
			}
		})
	}
}
