package steering

import (
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/test/cluster/apiserver"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/topology/operator"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

type object = map[string]any

// The Service's addresses and their ranges, by family.
var (
	addresses = [2]string{"198.51.100.7", "2001:db8:7::7"}
	ranges    = [2]string{"198.51.100.0/24", "2001:db8:7::/112"}
)

// bed is the lab with 1, 3 and 8 pods on n1, n2 and n3. Each pod answers a connection with its name.
type bed struct {
	*scenario.Fabric
	operator.Manifests
}

func up(t *testing.T, path string) *bed {
	kubeProxy := apiserver.Program("kube-proxy")
	if _, err := os.Stat(kubeProxy); err != nil {
		t.Fatalf("%v: make kubernetes-api provides kube-proxy", err)
	}
	f := scenario.UpFile(t, path)
	b := &bed{f, operator.ManifestsOf(f)}
	b.WaitEstablished(t, time.Minute)
	for i, n := range b.Agents() {
		for j := range []int{1, 3, 8}[i] {
			pod, err := n.AddPod(t.Context(), fmt.Sprint(n, "-", j), lab.PodOptions{})
			if err != nil {
				t.Fatal(err)
			}
			b.Pods = append(b.Pods, pod)
			go answer(listen(t, pod.Do, "tcp4", ":8080"), pod.Name)
			go answer(listen(t, pod.Do, "tcp6", ":8080"), pod.Name)
		}
	}
	for i, n := range b.Agents() {
		// The zeros keep kube-proxy from changing settings of the whole machine.
		proxy := n.NewDaemon("kube-proxy", kubeProxy, "--master", b.serveAPI(t, n, i+1), "--hostname-override", n.Name(), "--oom-score-adj", "0",
			"--conntrack-max-per-core", "0", "--conntrack-tcp-timeout-established", "0", "--conntrack-tcp-timeout-close-wait", "0")
		if err := proxy.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	return b
}

func listen(t *testing.T, in func(func() error) error, network, address string) (l net.Listener) {
	if err := in(func() (err error) { l, err = net.Listen(network, address); return err }); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return l
}

func answer(l net.Listener, name string) {
	for {
		c, err := l.Accept()
		if err != nil {
			return
		}
		_, _ = io.WriteString(c, name) // the client reports a failure
		c.Close()
	}
}

// service returns the Service shop/web, followed by its EndpointSlices. The first pod is in two slices of each family.
func service(policy string, annotations object, pods []*lab.Pod) []object {
	out := []object{{
		"apiVersion": "v1", "kind": "Service", "metadata": object{"namespace": "shop", "name": "web", "annotations": annotations},
		"spec": object{
			"type": "LoadBalancer", "externalTrafficPolicy": policy, "healthCheckNodePort": 30001, "ports": []object{{"protocol": "TCP", "port": 80}},
			"clusterIP": "10.96.0.7", "clusterIPs": []string{"10.96.0.7", "fd00:96::7"}, "ipFamilies": []string{"IPv4", "IPv6"},
		},
		"status": object{"loadBalancer": object{"ingress": []object{{"ip": addresses[0]}, {"ip": addresses[1]}}}},
	}}
	for _, family := range []string{"IPv4", "IPv6"} {
		var all []object
		for _, p := range pods {
			all = append(all, object{"addresses": []netip.Addr{p.Address(family == "IPv6")}, "nodeName": p.Node().Name()})
		}
		for _, endpoints := range [][]object{all, all[:1]} {
			out = append(out, object{
				"apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "addressType": family, "endpoints": endpoints,
				"metadata": object{"namespace": "shop", "name": fmt.Sprint("web-", len(out)), "labels": object{"kubernetes.io/service-name": "web"}},
				"ports":    []object{{"name": "", "protocol": "TCP", "port": 8080}},
			})
		}
	}
	return out
}

func pools(annotations object) (out []object) {
	for i, cidr := range ranges {
		out = append(out, object{
			"apiVersion": "projectcalico.org/v3", "kind": "IPPool", "metadata": object{"name": fmt.Sprint("public-", i), "annotations": annotations},
			"spec": object{"cidr": cidr, "disabled": true},
		})
	}
	return out
}

// apply replaces the agents' Service and its pools.
func (b *bed) apply(t *testing.T, objects ...[]object) {
	var documents []string
	for _, o := range slices.Concat(objects...) {
		data, err := json.Marshal(o)
		if err != nil {
			t.Fatal(err)
		}
		documents = append(documents, "---\n"+string(data)+"\n")
	}
	b.Write(t, "service.yaml", strings.Join(documents, ""))
}

// serveAPI serves kube-proxy's objects on a node's loopback, and returns the URL. The Service is always Local, with all pods.
func (b *bed) serveAPI(t *testing.T, n *lab.Node, number int) string {
	node := object{"apiVersion": "v1", "kind": "Node", "metadata": object{"name": n.Name()}, "status": object{"addresses": []object{
		{"type": "InternalIP", "address": fmt.Sprintf("10.40.%d.2", number)}, {"type": "InternalIP", "address": fmt.Sprintf("fd00:40:%d::2", number)},
	}}}
	list := func(version, kind string, items ...object) object {
		return object{"apiVersion": version, "kind": kind + "List", "metadata": object{"resourceVersion": "1"}, "items": items}
	}
	web := service("Local", nil, b.Pods)
	byPath := map[string]object{
		"/api/v1/nodes/" + n.Name():                node,
		"/api/v1/nodes":                            list("v1", "Node", node),
		"/api/v1/services":                         list("v1", "Service", web[0]),
		"/apis/discovery.k8s.io/v1/endpointslices": list("discovery.k8s.io/v1", "EndpointSlice", web[1:]...),
		"/apis/networking.k8s.io/v1/servicecidrs":  list("networking.k8s.io/v1", "ServiceCIDR"),
	}
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		switch q := r.URL.Query(); {
		case byPath[r.URL.Path] == nil || q.Has("sendInitialEvents"): // the client falls back to a list
			w.WriteHeader(http.StatusBadRequest)
		case q.Has("watch"):
			w.(http.Flusher).Flush()
			<-r.Context().Done()
		default:
			_ = json.NewEncoder(w).Encode(byPath[r.URL.Path]) // fails only if kube-proxy has ended
		}
	})}
	l := listen(t, n.Do, "tcp", "127.0.0.1:0")
	go func() { _ = server.Serve(l) }()
	t.Cleanup(func() { server.Close() })
	return "http://" + l.Addr().String()
}

// awaitHops waits until a router's kernel has these next hops for both prefixes. Each is an interface, followed by its
// weight if there are several.
func (b *bed) awaitHops(t *testing.T, router string, prefixes [2]string, want string) {
	t.Helper()
	for i, prefix := range prefixes {
		scenario.Eventually(t, time.Minute, fmt.Sprintf("%s has %s through %q", router, prefix, want), func() error {
			out, err := b.Node(router).Exec(t.Context(), "ip", "-json", []string{"-4", "-6"}[i], "route", "show", prefix)
			if err != nil {
				return err
			}
			var routes []struct {
				Dev      string
				Nexthops []struct {
					Dev    string
					Weight int
				}
			}
			if err := json.Unmarshal([]byte(out), &routes); err != nil {
				return err
			}
			var hops []string
			for _, r := range routes {
				hops = append(hops, r.Dev)
				for _, h := range r.Nexthops {
					hops = append(hops, fmt.Sprint(h.Dev, ":", h.Weight))
				}
			}
			slices.Sort(hops)
			if got := strings.TrimSpace(strings.Join(hops, " ")); got != want {
				return fmt.Errorf("next hops %q", got)
			}
			return nil
		})
	}
}

// awaitOutput waits until a shell command prints the text, with single spaces between words.
func (b *bed) awaitOutput(t *testing.T, node, command, want string) {
	t.Helper()
	scenario.Eventually(t, time.Minute, fmt.Sprintf("%s prints %q", command, want), func() error {
		out, _ := b.Node(node).Exec(t.Context(), "sh", "-c", command+" 2>&1") // some commands exit with 1 to report a finding
		if !strings.Contains(strings.Join(strings.Fields(out), " "), want) {
			return fmt.Errorf("it prints\n%s", out)
		}
		t.Logf("%s$ %s\n%s", node, command, out)
		return nil
	})
}

// configure adds lines to a router's BGP instance.
func (b *bed) configure(t *testing.T, router string, lines ...string) {
	t.Helper()
	if out, err := b.Node(router).Exec(t.Context(), "vtysh", "-c", "configure\nrouter bgp\n"+strings.Join(lines, "\n")); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
}

// connect opens connections from the client, and returns how many each pod has answered.
func (b *bed) connect(t *testing.T, address string, connections int) []int {
	t.Helper()
	byName := map[string]int{}
	err := b.Node("client").Do(func() error {
		for range connections {
			c, err := net.DialTimeout("tcp", net.JoinHostPort(address, "80"), time.Minute)
			if err != nil {
				return err
			}
			_ = c.SetDeadline(time.Now().Add(time.Minute)) // fails only on a closed connection
			name, err := io.ReadAll(c)
			c.Close()
			if err != nil {
				return err
			}
			byName[string(name)]++
		}
		return nil
	})
	if err != nil {
		t.Fatal(err, byName)
	}
	var counts []int
	for _, p := range b.Pods {
		counts = append(counts, byName[p.Name])
	}
	return counts
}
