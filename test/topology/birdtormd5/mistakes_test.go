package birdtormd5

import (
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/test/topology/scenario"
)

// mistakes misconfigures the ToR in several ways, and checks that one causewayctl command on n1 names each cause.
func mistakes(t *testing.T, f *scenario.Fabric) {
	ctx := scenario.Context(t, 10*time.Minute)
	n1, tor := f.Node("n1"), f.Node("tor")
	config, err := os.ReadFile(tor.Path("/etc/bird/bird.conf"))
	if err != nil {
		t.Fatal(err)
	}
	const file = "/run/bird/mistake.conf"
	explain := []string{"explain", n1.Pods()[0].Address(false).String(), f.Node("n2").Pods()[0].Address(false).String()}
	for _, x := range []struct {
		name, right, wrong string
		args               []string
		want               string
	}{
		{"no password", `password "` + password + `";`, "", []string{"peers"}, "has the same password"},
		{"another AS of the nodes", "as 64512;", "as 64999;", []string{"peers"}, "expects AS 64512 for this node"},
		{"another AS of its own", "as 65001;", "as 65009;", []string{"peers"}, "asNumber must be the peer's AS"},
		{"a filter against pods", "ipv4 { import all;", "ipv4 { import where net !~ [10.244.0.0/16+];", explain, "A router may filter it"},
	} {
		if err := os.WriteFile(tor.Path(file), []byte(strings.ReplaceAll(string(config), x.right, x.wrong)), 0o644); err != nil {
			t.Fatal(err)
		}
		birdc(t, ctx, f, "configure", `"`+file+`"`)
		scenario.Eventually(t, 90*time.Second, x.name+" is named", func() error {
			out, err := n1.Exec(ctx, append([]string{"causewayctl"}, x.args...)...)
			if err == nil && !strings.Contains(out, x.want) {
				err = errors.New(out)
			}
			return err
		})
		birdc(t, ctx, f, "configure", `"/etc/bird/bird.conf"`)
		up(t, f)
	}
	f.PodsTalk(t, 15*time.Second)
}
