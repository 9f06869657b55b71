package agent_test

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/causeway-net/causeway/internal/ctl/connectivity"
	"github.com/causeway-net/causeway/internal/ctl/probe"
	"github.com/causeway-net/causeway/test/cluster/apiserver"
)

// probesUnderDefaultDeny sends the probes of `causewayctl test` under the manual's default-deny, with the test's policy.
func probesUnderDefaultDeny(t *testing.T, from, to *pod) {
	c, ctx := from.on.cluster, t.Context()
	ctl := filepath.Join(c.bin, "causewayctl")
	echo := exec.Command("ip", "netns", "exec", to.ns, ctl, "probe", "serve")
	ended := c.launch(echo)
	defer func() {
		c.must(echo.Process.Kill())
		<-ended //nolint:errcheck // the error of a killed process
	}()
	for _, p := range []*pod{from, to} {
		patch := fmt.Appendf(nil, `{"metadata":{"labels":{%q:"true"}}}`, connectivity.Label)
		_, err := c.clients.Core.CoreV1().Pods("default").Patch(ctx, p.name, types.MergePatchType, patch, metav1.PatchOptions{})
		c.must(err)
	}
	pings := func() bool {
		return exec.Command("ip", "netns", "exec", from.ns, "ping", "-n", "-c1", "-W0.2", to.addr).Run() == nil
	}

	staged, err := os.ReadFile("../../../deploy/examples/network-policy/global.yaml")
	c.must(err)
	_, err = apiserver.ApplyYAML(ctx, server.Config, []byte(strings.Replace(string(staged), "kind: Staged", "kind: ", 1)))
	c.must(err)
	for _, p := range []*pod{from, to} {
		c.eventually("the default-deny selects "+p.name, func() string {
			if out := c.run(ctl, "--socket", p.on.path("run", "agent.sock"), "endpoint", "default/"+p.name); !strings.Contains(out, "default-deny") || pings() {
				return out
			}
			return ""
		})
	}

	policies := c.clients.Core.NetworkingV1().NetworkPolicies("default")
	policy, err := policies.Create(ctx, connectivity.NetworkPolicy(), metav1.CreateOptions{})
	c.must(err)
	request := probe.Request{Settle: patience, Targets: []probe.Target{{To: netip.AddrPortFrom(netip.MustParseAddr(to.addr), probe.Port), FullSize: true}}}
	for _, netns := range []string{from.ns, from.on.ns} {
		var results []probe.Result
		c.must(json.Unmarshal([]byte(c.run("ip", append([]string{"netns", "exec", netns, ctl}, request.Args()...)...)), &results))
		if r := results[0]; !r.Passed() || r.Largest != r.MTU {
			t.Errorf("from %s: %+v", netns, r)
		}
	}
	if pings() {
		t.Error("the test's policy allows more than its port")
	}

	c.must(policies.Delete(ctx, policy.Name, metav1.DeleteOptions{}))
	c.must(c.clients.V3.Delete().Resource("globalnetworkpolicies").Name("default-deny").Do(ctx).Error())
	from.reaches(to.addr)
}
