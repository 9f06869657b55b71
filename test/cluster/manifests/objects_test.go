package manifests_test

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// TestObjects renders the values for pools, peers and configurations without a cluster, as Argo CD does. The controller
// must not create what the chart has.
func TestObjects(t *testing.T) {
	flags := regexp.MustCompile(`--no-default\S+`)
	for name, c := range map[string]struct {
		args    []string
		objects []string
		flags   string
	}{
		"the guide": {
			[]string{"-f", filepath.Join(root, "deploy/examples/gitops/values.yaml")},
			[]string{"IPPool /pods-ipv6", "BGPPeer /tor", "BGPConfiguration /default", "FelixConfiguration /default"},
			"--no-default-pools --no-default-configurations=BGPConfiguration,FelixConfiguration,IPAMConfiguration,KubeControllersConfiguration",
		},
		"no pool for pods": {
			[]string{"--set", "ipPools.lb.cidr=192.0.2.0/24,ipPools.lb.allowedUses={LoadBalancer},ipamConfiguration.strictAffinity=true,kubeControllersConfiguration.healthChecks=Enabled"},
			[]string{"IPPool /lb", "IPAMConfiguration /default", "KubeControllersConfiguration /default"},
			"--no-default-configurations=IPAMConfiguration,KubeControllersConfiguration",
		},
		"another chart": {
			[]string{"--set", "controller.skipDefaults={IPPool,FelixConfiguration}"},
			nil, "--no-default-pools --no-default-configurations=FelixConfiguration",
		},
	} {
		out, err := template(t, c.args...)
		must(t, err)
		rendered := objects(t, out)
		for _, key := range c.objects {
			if rendered[key] == nil {
				t.Errorf("%s: no %s", name, key)
			}
		}
		if got := strings.Join(flags.FindAllString(string(out), -1), " "); got != c.flags {
			t.Errorf("%s: the controller has %q, want %q", name, got, c.flags)
		}
		if strings.Contains(string(out), "helm.sh/hook") {
			t.Errorf("%s: a hook, which kubectl would run at once", name)
		}
	}
	if _, err := template(t, "--set", "takeover.enabled=true,bgpConfiguration.asNumber=64512"); err == nil || !strings.Contains(err.Error(), "takeover finish") {
		t.Errorf("objects during a takeover: %v", err)
	}
}
