package machines

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/causeway-net/causeway/flows/query"
	"github.com/causeway-net/causeway/internal/ctl/fleet/fleettest"
	"github.com/causeway-net/causeway/test/topology/machines/wire"
)

func causewayctl(ctx context.Context, args ...string) *exec.Cmd {
	return exec.CommandContext(ctx, "../../../bin/causewayctl", args...)
}

func flowSegments(ctx context.Context, socket, encoded string) (string, error) {
	values, err := url.ParseQuery(encoded)
	if err != nil {
		return "", err
	}
	segments, err := query.Segments(ctx, socket, values)
	var lines []byte
	for _, s := range segments {
		lines = append(lines, s.Line()...)
	}
	return string(lines) + "end\n", err
}

// kubeconfig leads to the API server. The lab has no kubelet, so a relay plays pods/exec for the agents.
func (b *bed) kubeconfig(t *testing.T) string {
	agents := fleettest.Cluster{Nodes: []string{"n1", "n2", "n3"}, Run: func(ctx context.Context, node string, args []string) (string, error) {
		socket := b.Node(node).Path("/run/causeway/agent.sock")
		if args[0] == "flow-segments" { // it needs an open standard input
			return flowSegments(ctx, socket, args[1])
		}
		out, err := causewayctl(ctx, append([]string{"--socket", socket}, args...)...).Output()
		return string(out), err
	}}
	played, err := clientcmd.BuildConfigFromFlags("", agents.Start(t))
	must(t, err)
	const pods = "/api/v1/namespaces/kube-system/pods"
	mux := http.NewServeMux()
	for path, config := range map[string]*rest.Config{"/": b.kube.Server.Config, pods: played, pods + "/": played} {
		target, err := url.Parse(config.Host)
		must(t, err)
		proxy := httputil.NewSingleHostReverseProxy(target)
		proxy.Transport, err = rest.TransportFor(config)
		must(t, err)
		mux.Handle(path, proxy)
	}
	relay := httptest.NewServer(mux)
	t.Cleanup(relay.Close)
	path := filepath.Join(t.TempDir(), "kubeconfig")
	text := "{kind: Config, current-context: c, clusters: [{name: c, cluster: {server: '" + relay.URL + "'}}], contexts: [{name: c, context: {cluster: c}}]}"
	must(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// commands runs causewayctl during a migration, behind a router that withholds host routes, and for a stopped machine.
func commands(t *testing.T, b *bed) {
	b.set(t, "felixconfigurations", "default", "flowLogsLocalReporter", `"Enabled"`)
	kubeconfig := b.kubeconfig(t)
	m := b.start(t, &played{}, nil)
	fill := strings.NewReplacer("$vm", m.objects.Name, "$addr", m.addresses[0].String(), "$port", fmt.Sprint(wire.EchoPort)).Replace
	prints := func(command, pattern string) {
		t.Helper()
		eventually(t, command, func() error {
			cmd := causewayctl(b.ctx(), append(strings.Fields(fill(command)), "--kubeconfig", kubeconfig)...)
			out, err := cmd.CombinedOutput()
			text := fmt.Sprintf("%sexit %d", out, cmd.ProcessState.ExitCode())
			if !regexp.MustCompile(fill(pattern)).MatchString(text) {
				return fmt.Errorf("no match of %s (%w):\n%s", pattern, err, text)
			}
			return nil
		})
	}
	g := m.begin(t, "n3").prepare(t)
	prints("ipam show default/$vm", `$addr +VirtualMachine default/$vm +\S+ on n1 +\S+ on n3`)
	prints("ipam check --settle 1s", "exit 0")
	prints("ipam release $addr", "is held by the pod")
	prints("status --node n3", "Migration .* arriving, route none; other pod on n1")
	prints("endpoint --node n3", "VirtualMachine/$vm, standby")
	prints("explain default/peer-n3 default/"+g.Target.Name+":$port", `(?s)\(to VirtualMachine default/$vm\): passes.*request +n1 +to +passes`)
	b.awaitNoProblems(t)
	g.move(t)
	prints("explain default/peer-n1 $addr:$port", `request +n3 +to +passes`)
	g.complete(t)
	prints("addresses", `n3 +$addr.* VirtualMachine/$vm\n`)
	prints("flows --node n3 --to default/$vm --verdict allowed", `\(VirtualMachine/$vm\)`)
	prints("flows --to default/$vm --verdict allowed", `default/peer-n2 .*\(VirtualMachine/$vm\)`)
	prints("flows --to default/$vm --from default/stranger-n3 --verdict allowed", `(?im)^(0|no) flows?`)

	// n1 owns the machine's block.
	filter := func(no string) {
		n1 := b.Hosts()[0]
		b.shell(t, "tor1", fmt.Sprintf("vtysh -c configure -c 'ip prefix-list blocks seq 5 permit 0.0.0.0/0 le 26' -c 'router bgp %d' "+
			"-c 'address-family ipv4 unicast' -c '%s neighbor %s prefix-list blocks out'", n1.ToR.AS, no, n1.Addresses[0]))
	}
	filter("")
	prints("problems", "no host route to $addr on n3")
	prints("explain default/peer-n1 $addr:$port", "the address is on n3, but this node has no host route")
	filter("no")
	b.awaitNoProblems(t)

	m.halt()
	must(t, m.objects.Stop(m.ctx()))
	prints("ipam check --settle 1s", `(?s)(keeps 1 address for absent.*){2}exit 0`)
	prints("explain default/peer-n1 default/$vm", "$addr is kept for VirtualMachine default/$vm, which has no pod")
	prints("ipam release $addr", `(released .*\n){2}exit 0`)
	must(t, equal(m.slots(t), 0))
	m.boot(t, "n2")
	prints("ipam show default/$vm", " on n2")
}
