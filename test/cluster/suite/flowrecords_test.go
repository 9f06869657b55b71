package suite

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	records "github.com/causeway-net/causeway/flows"
	"github.com/causeway-net/causeway/flows/flowscmd"
	"github.com/causeway-net/causeway/test/cluster"
	"github.com/causeway-net/causeway/test/lab/traffic"
)

const (
	flowsDir   = "/var/lib/causeway/flows"
	accounting = "/proc/sys/net/netfilter/nf_conntrack_acct"
)

func setReporter(value string) []string {
	return []string{"patch", "felixconfiguration.projectcalico.org", "default", "--type=merge", "-p", `{"spec":{"flowLogsLocalReporter":` + value + `}}`}
}

// recordFlows switches flow records on until the test ends.
func recordFlows(t *testing.T) {
	t.Helper()
	kubectl(t, append(setReporter(`"Enabled"`), "--warnings-as-errors")...)
	t.Cleanup(func() { kubectlAfter(t, setReporter("null")...) })
	for _, n := range c.Nodes() {
		eventually(t, time.Minute, func() error {
			st, err := agentOf(t.Context(), n)
			if err == nil && (st.FlowRecords == nil || st.FlowRecords.Inactive != "") {
				err = fmt.Errorf("%s does not record: %+v", n, st.FlowRecords)
			}
			return err
		})
	}
	awaitAccounting(t, "1")
}

func awaitAccounting(t *testing.T, want string) {
	t.Helper()
	for _, n := range c.Nodes() {
		eventually(t, 30*time.Second, func() error {
			got, err := n.Exec(t.Context(), "cat", accounting)
			if err == nil && strings.TrimSpace(got) != want {
				err = fmt.Errorf("%s: %s is %s, want %s", n, accounting, got, want)
			}
			return err
		})
	}
}

// shop is the application of TestFlowRecords.
type shop struct {
	*testing.T
	ns, bin, kubeconfig string
	front, web          *cluster.Pod // on node1 and node3
	clusterIPs          []string
	start               time.Time
}

// since excludes the records of an earlier run on the same cluster.
func (s *shop) since() string { return "--since=" + time.Since(s.start).String() }

// TestFlowRecords uses the kubectl plugin with only the permissions of deploy/operator.yaml.
func TestFlowRecords(t *testing.T) {
	s := &shop{T: t, ns: namespace(t), bin: buildPlugin(t), start: time.Now()}
	s.kubeconfig = operatorKubeconfig(t, s.ns)
	s.deploy()
	if _, err := runPlugin(t, s.bin, s.kubeconfig, "flows"); err == nil || !strings.Contains(err.Error(), records.EnableHint) {
		t.Errorf("with recording off: %v", err)
	}
	recordFlows(t)
	followed, stop := s.follow()
	s.runJob()
	for range 3 {
		if err := s.use(); err != nil {
			t.Fatal(err)
		}
	}
	followed(`/report +\S+/web +\S+/web:80 +tcp/8080 +allowed`)
	s.checkHistory()

	kubectl(t, "-n", "kube-system", "delete", "pod", "-l", "app.kubernetes.io/component=agent", "--field-selector=spec.nodeName=node3", "--wait=false")
	followed(`Gap: node3: did not answer from .*now connected`)
	if _, err := get(t.Context(), s.front, s.web.Addr(true).String(), 2222, "/"); err == nil {
		t.Error("port 2222 is open")
	}
	followed(`/front +\S+/web +- +tcp/2222 +DENIED +1 .*guard ingress rule 0`)
	stop()
	s.checkHistory()
	s.expect(`/report +\S+/web +- +tcp/8080 +allowed +1 (?s:.*)Gap: node3: not recording from`, "flows", "--node", "node3", s.since())
	s.expect(`"action":"Deny"`, "flows", "-n", s.ns, "-o", "jsonl", "--policy", "guard")
	t.Log("\n" + s.expect("on 4 nodes", "flows", "--agent-namespace", "kube-system"))

	s.checkMap()
	s.checkPolicies()
	s.checkSilentNode(c.Node("node4"))
}

func (s *shop) deploy() {
	const deployment = `---
apiVersion: apps/v1
kind: Deployment
metadata: {name: %[2]s, namespace: %[1]s}
spec:
  selector: {matchLabels: {app: %[2]s}}
  template:%[4]s
      nodeName: %[3]s
`
	// The cluster has no CoreDNS. This pod has its label, Service and port.
	dns := strings.NewReplacer("udp-port=8080", "udp-port=53", "{app: dns}", "{app: dns, k8s-app: kube-dns}").Replace(webPod("dns"))
	s.Cleanup(func() { kubectlAfter(s.T, "-n", "kube-system", "delete", "deployment/dns", "service/kube-dns") })
	apply(s.T, `apiVersion: v1
kind: Service
metadata: {name: kube-dns, namespace: kube-system}
spec: {clusterIP: %[2]s, selector: {k8s-app: kube-dns}, ports: [{port: 53, protocol: UDP}]}
---
apiVersion: v1
kind: Service
metadata: {name: web, namespace: %[1]s}
spec: {type: NodePort, ipFamilyPolicy: RequireDualStack, selector: {app: web}, ports: [{port: 80, targetPort: 8080, nodePort: 30080}]}
---
apiVersion: v1
kind: Service
metadata: {name: front, namespace: %[1]s}
spec: {type: NodePort, externalTrafficPolicy: Local, selector: {app: front}, ports: [{port: 80, targetPort: 8080, nodePort: 30081}]}
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: guard, namespace: %[1]s}
spec:
  selector: app == 'web'
  ingress:
  - {action: Deny, protocol: TCP, destination: {ports: [2222]}}
  - {action: Allow, protocol: TCP, destination: {ports: [8080]}}
  - {action: Allow, protocol: TCP, destination: {ports: [9999]}}
%[3]s`, s.ns, cluster.DNSAddress, fmt.Sprintf(deployment, s.ns, "front", "node1", webPod("front"))+
		fmt.Sprintf(deployment, s.ns, "web", "node3", webPod("web"))+fmt.Sprintf(deployment, "kube-system", "dns", "node2", dns))
	s.front, s.web = pods(s.T, s.ns, "app=front", 1)[0], pods(s.T, s.ns, "app=web", 1)[0]
	s.clusterIPs = strings.Fields(kubectl(s.T, "-n", s.ns, "get", "service", "web", "-o", "jsonpath={.spec.clusterIPs[*]}"))
	eventually(s.T, time.Minute, s.use)
}

// use opens each of the application's connections once.
func (s *shop) use() error {
	request := func(from traffic.Space, host string, port int) error {
		_, err := get(s.Context(), from, host, port, "/hostname")
		return err
	}
	node1 := s.front.Node.Addrs()[0].String()
	return errors.Join(
		request(s.front, s.clusterIPs[0], 80), request(s.front, s.clusterIPs[1], 80), request(c.Outside(), node1, 30080), request(c.Outside(), node1, 30081),
		s.front.Do(func() error {
			conn, err := net.Dial("udp", cluster.DNSAddress+":53")
			if err != nil {
				return err
			}
			defer conn.Close()
			_ = conn.SetDeadline(time.Now().Add(3 * time.Second))
			fmt.Fprint(conn, "hostname")
			_, err = conn.Read(make([]byte, 512))
			return err
		}))
}

// runJob runs a pod that connects once, and deletes it.
func (s *shop) runJob() {
	apply(s.T, `apiVersion: batch/v1
kind: Job
metadata: {name: report, namespace: %s}
spec:
  template:
    metadata: {labels: {app: report}}
    spec:
      nodeName: node2
      restartPolicy: Never
      containers: [{name: report, image: %s, imagePullPolicy: Never, args: [connect, --timeout=30s, "%s:80"]}]
`, s.ns, cluster.AgnhostImage, s.clusterIPs[0])
	kubectl(s.T, "-n", s.ns, "wait", "--for=condition=Complete", "--timeout=2m", "job/report")
	kubectl(s.T, "-n", s.ns, "delete", "job/report")
}

// expect runs the plugin and returns its output, which must match pattern.
func (s *shop) expect(pattern string, args ...string) string {
	s.Helper()
	out, err := runPlugin(s.T, s.bin, s.kubeconfig, args...)
	if err != nil || !regexp.MustCompile(pattern).MatchString(out) {
		s.Errorf("%v: %v; want %s in:\n%s", args, err, pattern, out)
	}
	return out
}

// follow starts `flows --follow`. await waits for a pattern in its output.
func (s *shop) follow() (await func(pattern string), stop func()) {
	file, err := os.Create(filepath.Join(s.TempDir(), "follow"))
	if err != nil {
		s.Fatal(err)
	}
	defer file.Close()
	cmd := exec.CommandContext(s.Context(), s.bin, "flows", "-n", s.ns, "--follow", "--kubeconfig", s.kubeconfig, "--timeout=1m")
	cmd.Stdout, cmd.Stderr = file, file
	if err := c.StartKubectl(cmd); err != nil {
		s.Fatal(err)
	}
	var out []byte
	await = func(pattern string) {
		s.Helper()
		eventually(s.T, time.Minute, func() (err error) {
			if out, err = os.ReadFile(file.Name()); err == nil && !regexp.MustCompile(pattern).Match(out) {
				err = fmt.Errorf("want %s in:\n%s", pattern, out)
			}
			return err
		})
	}
	await("Following 4 nodes")
	return await, func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		if regexp.MustCompile(`tcp/2222 +allowed|unknown pod`).Match(out) {
			s.Errorf("a denied flow is shown as allowed, or a pod has no name:\n%s", out)
		}
		for _, n := range c.Nodes() {
			eventually(s.T, 30*time.Second, func() error {
				if left, err := n.Exec(s.Context(), "pgrep", "-af", "^causewayctl flow-segments"); err == nil {
					return fmt.Errorf("%s still runs %s", n, left)
				}
				return nil
			})
		}
	}
}

func (s *shop) checkHistory() {
	s.Helper()
	var answer flowscmd.Answer
	if err := json.Unmarshal([]byte(s.expect("", "flows", "-n", s.ns, "--json", s.since())), &answer); err != nil {
		s.Fatal(err)
	}
	var got []string
	for _, f := range answer.Flows {
		source := f.Source.Name
		if f.Source.Type == records.Network {
			source = f.Source.Addresses[0].String()
		}
		if !f.Denied && f.Bytes > 0 && f.ReplyBytes > 0 {
			got = append(got, strings.ReplaceAll(fmt.Sprint(source, " > ", f.Dest.Name, " ", f.Port, f.Services, f.Started), s.ns+"/", ""))
		}
	}
	for _, want := range []string{
		"front > web tcp/8080 [web:80] 6",
		"report > web tcp/8080 [web:80] 1",
		"front > dns udp/53 [kube-system/kube-dns:53] 3",
		cluster.OutsideV4 + " > front tcp/8080 [front:30081] 3",
		cluster.OutsideV4 + " > web tcp/8080 [web:30080] 3",
		"node1 > web tcp/8080 [] 3", // the same connections after SNAT
	} {
		if !slices.Contains(got, want) {
			s.Errorf("want %q in:\n%s", want, strings.Join(got, "\n"))
		}
	}
	for _, g := range answer.Gaps {
		if g.Kind != records.NoHistory && g.Kind != records.NotRecording {
			s.Errorf("gap %s", g)
		}
	}
}

// checkMap requests the service map's flows, and the text of the denying rule.
func (s *shop) checkMap() {
	must := func(err error) {
		s.Helper()
		if err != nil {
			s.Fatal(err)
		}
	}
	cmd := exec.CommandContext(s.Context(), s.bin, "fabric", "--kubeconfig", s.kubeconfig, "--timeout=1m")
	out, err := cmd.StdoutPipe()
	must(err)
	must(c.StartKubectl(cmd))
	defer func() { _, _ = cmd.Process.Kill(), cmd.Wait() }()
	var page string
	_, err = fmt.Fscanf(out, "Open %s", &page)
	must(err)
	jar, _ := cookiejar.New(nil)
	browser := http.Client{Jar: jar, Transport: &http.Transport{DialContext: c.Config().Dial}}
	fetch := func(address, want string) []byte {
		res, err := browser.Get(address)
		must(err)
		defer res.Body.Close()
		body, err := io.ReadAll(res.Body)
		if err != nil || res.StatusCode != http.StatusOK || !strings.Contains(string(body), want) {
			s.Fatalf("%s: %s, %v; want %s in %s", address, res.Status, err, want, body)
		}
		return body
	}
	fetch(page, "")
	base, _, _ := strings.Cut(page, "?")
	var view struct{ Rules []json.RawMessage }
	must(json.Unmarshal(fetch(base+"flows/all?since=1h", s.ns+"/report"), &view))
	i := slices.IndexFunc(view.Rules, func(r json.RawMessage) bool { return strings.Contains(string(r), "guard ingress rule 0") })
	if i < 0 {
		s.Fatalf("the map lacks the denying rule: %s", view.Rules)
	}
	fetch(base+"flows/rule?q="+url.QueryEscape(string(view.Rules[i])), "2222")
}

func (s *shop) checkSilentNode(n *cluster.Node) {
	if err := n.Stop(s.Context(), "kubelet"); err != nil {
		s.Fatal(err)
	}
	s.expect(`on 3 nodes(?s:.*)Gap: `+n.Name()+`: did not answer`, "flows", "-n", s.ns)
	if err := errors.Join(n.Resume(s.Context(), "kubelet"), c.AwaitReady(s.Context())); err != nil {
		s.Fatal(err)
	}
}

// checkPolicies replaces the policy guard by the suggested ones and a default-deny.
func (s *shop) checkPolicies() {
	s.expect(`guard +ingress 2 (?s:.*)1 of 3 rules`, "policy", "unused", "-n", s.ns)
	s.expect("ingress +0 +deny", "policy", s.ns+"/guard", "--node", "node3")

	dir := s.TempDir()
	export, guard := filepath.Join(dir, "export"), filepath.Join(dir, "guard")
	write := func(name, text string) {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			s.Fatal(err)
		}
	}
	write("deny.yaml", "apiVersion: networking.k8s.io/v1\nkind: NetworkPolicy\nmetadata: {name: closed}\nspec: {podSelector: {}, policyTypes: [Ingress, Egress]}\n")
	s.expect("", "flows", "export", export)
	offline := exec.CommandContext(s.Context(), s.bin, "policy", "preview", "-n", s.ns, "-f", dir, "--from", export)
	if out, err := offline.CombinedOutput(); offline.ProcessState.ExitCode() != 3 || !strings.Contains(string(out), "kube-system/dns") {
		s.Errorf("the preview of a default-deny: %v, want exit status 3 and the DNS flow:\n%s", err, out)
	}
	suggested := s.expect("k8s-app: kube-dns", "policy", "suggest", "-n", s.ns, s.since())
	s.Log("\n" + suggested)
	write("allow.yaml", suggested)
	write("guard", kubectl(s.T, "-n", s.ns, "get", "networkpolicy.projectcalico.org", "guard", "-o", "yaml"))
	s.expect(": 0 newly denied, 0 newly allowed", "policy", "preview", "-n", s.ns, "-f", dir, "--delete", guard, s.since())

	kubectl(s.T, "-n", s.ns, "apply", "-f", dir)
	kubectl(s.T, "-n", s.ns, "delete", "networkpolicy.projectcalico.org", "guard")
	for _, p := range []*cluster.Pod{s.front, s.web} {
		eventually(s.T, time.Minute, func() error {
			if _, err := get(s.Context(), c.Node("node4"), p.Addr(true).String(), 8080, "/"); err == nil {
				return fmt.Errorf("node4 still reaches %s", p)
			}
			return nil
		})
	}
	if err := s.use(); err != nil {
		s.Errorf("with the suggested policies: %v", err)
	}
	s.runJob()
}
