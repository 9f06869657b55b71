package onesubnet

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/topology/operator"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

// TestNFTablesAlone_Slow runs nodes without iptables binaries. nftablesMode Auto must choose nftables. Policy, tunnels and
// natOutgoing must work without warnings, also after an agent restart.
func TestNFTablesAlone_Slow(t *testing.T) {
	t.Parallel()
	f := scenario.Up(t, "one-subnet", scenario.NoAgents)
	ctx := scenario.Context(t, 3*time.Minute)
	m := operator.ManifestsOf(f)
	pools := m.Read(t, "pools.yaml")
	m.Write(t, "pools.yaml", strings.NewReplacer("vxlanMode: Never", "vxlanMode: Always", "natOutgoing: false", "natOutgoing: true").Replace(pools))
	for _, n := range f.Agents() {
		for _, program := range []string{"xtables-nft-multi", "xtables-legacy-multi"} {
			if out, err := n.Exec(ctx, "mount", "--bind", "/dev/null", "/usr/sbin/"+program); err != nil {
				t.Fatalf("%v\n%s", err, out)
			}
		}
		if out, err := n.Exec(ctx, "iptables", "-S"); err == nil {
			t.Fatalf("%s has iptables:\n%s", n, out)
		}
		if err := n.Start(ctx); err != nil {
			t.Fatal(err)
		}
	}
	for _, n := range f.Agents() {
		if err := n.AwaitCNI(ctx); err != nil {
			t.Fatal(err)
		}
	}
	f.AddPods(t, 1)
	n1, sw := f.Node("n1"), f.Node("sw")
	pod := n1.Pods()[0]
	works := func(when string) {
		t.Helper()
		f.PodsTalk(t, 30*time.Second)
		for i, v6 := range families {
			outside := hear(t, "outside", sw, outsideAddrs[i])
			scenario.Eventually(t, 10*time.Second, when+": the outside host sees the node's address", func() error {
				if err := send(ctx, pod, pod.Address(v6), outside.at, "who am I"); err != nil {
					return err
				}
				return outside.saw(addressOf("n1", v6))
			})
		}
		operator.Await(t, 20*time.Second, n1, when+": nothing is reported", func(st status.Status) error {
			if len(st.Warnings)+len(st.Problems) > 0 {
				return fmt.Errorf("warnings %q, problems %v", st.Warnings, st.Problems)
			}
			return nil
		})
	}
	for i, a := range outsideAddrs {
		args := []string{"ip", "address", "add", fmt.Sprintf("%s/%d", a, []int{24, 64}[i]), "dev", "br0", "nodad"}[:6+i]
		if _, err := sw.Exec(ctx, args...); err != nil {
			t.Fatal(err)
		}
	}
	works("at first")
	open := dial(t, pod, answer(t, sw, outsideAddrs[0]))
	open.ask(t)
	table, err := n1.Exec(ctx, "nft", "list", "table", "inet", "causeway")
	for _, want := range []string{"VXLAN that no node sent", "masquerade", "workload-source"} {
		if err != nil || !strings.Contains(table, want) {
			t.Errorf("the table lacks %q (%v):\n%s", want, err, table)
		}
	}
	agent := n1.Daemon("agent")
	if err := agent.Kill(ctx); err != nil {
		t.Fatal(err)
	}
	open.ask(t)
	if err := agent.Start(ctx); err != nil {
		t.Fatal(err)
	}
	if err := n1.AwaitCNI(ctx); err != nil {
		t.Fatal(err)
	}
	works("after a start")
	open.ask(t)
	if err := agent.Kill(ctx); err != nil {
		t.Fatal(err)
	}
	if out, err := n1.Exec(ctx, "causeway", "agent", "--cleanup"); err != nil || !strings.Contains(out, "table inet causeway removed") {
		t.Errorf("cleanup: %v\n%s", err, out)
	}
}
