package reach

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/causeway-net/causeway/test/cluster/apiserver"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

type object = map[string]any

// service is a Service on port 80. Its number determines its addresses and its node port.
type service struct {
	number   int
	spec     object // fields in addition to the addresses and ports
	backends []place
}

func (s *service) name() string         { return fmt.Sprint("s", s.number) }
func (s *service) clusterIP() string    { return fmt.Sprint("10.96.2.", s.number) }
func (s *service) loadBalancer() string { return fmt.Sprint("198.51.100.", s.number) }
func (s *service) externalIP() string   { return fmt.Sprint("203.0.113.", s.number) }
func (s *service) nodePort() uint16     { return uint16(30000 + s.number) }

func (s *service) String() string {
	var on []string
	for _, p := range s.backends {
		on = append(on, p.name)
	}
	return fmt.Sprint(s.name(), " ", s.spec, " ", on)
}

// objects returns the Service and its EndpointSlice.
func (s *service) objects() (svc, slice object) {
	spec := object{
		"type": "LoadBalancer", "clusterIP": s.clusterIP(), "clusterIPs": []string{s.clusterIP()}, "ipFamilies": []string{"IPv4"}, "externalIPs": []string{s.externalIP()},
		"ports": []object{{"protocol": "TCP", "port": 80, "nodePort": s.nodePort()}},
	}
	for field, value := range s.spec {
		spec[field] = value
	}
	endpoints := []object{}
	for _, p := range s.backends {
		endpoints = append(endpoints, object{"addresses": []string{p.addr(false).String()}, "nodeName": p.node.Name(), "conditions": object{"ready": true}})
	}
	svc = object{
		"apiVersion": "v1", "kind": "Service", "metadata": object{"namespace": "shop", "name": s.name()}, "spec": spec,
		"status": object{"loadBalancer": object{"ingress": []object{{"ip": s.loadBalancer()}}}},
	}
	slice = object{
		"apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "addressType": "IPv4", "endpoints": endpoints,
		"metadata": object{"namespace": "shop", "name": s.name(), "labels": object{"kubernetes.io/service-name": s.name()}},
		"ports":    []object{{"name": "", "protocol": "TCP", "port": ports[0]}},
	}
	return svc, slice
}

// kubeProxyPath returns the kube-proxy that `make kubernetes` builds.
func kubeProxyPath(t *testing.T) string {
	path := apiserver.Program("kube-proxy")
	if _, err := os.Stat(path); err != nil {
		t.Fatalf("%v: make kubernetes-api provides kube-proxy", err)
	}
	return path
}

// serveAPI serves the objects that kube-proxy reads on a node's loopback, and returns the URL. They never change.
func serveAPI(t *testing.T, n place, services []*service) string {
	node := object{"apiVersion": "v1", "kind": "Node", "metadata": object{"name": n.name}, "status": object{"addresses": []object{{"type": "InternalIP", "address": n.addr(false)}}}}
	var all, slices []object
	for _, s := range services {
		svc, slice := s.objects()
		all, slices = append(all, svc), append(slices, slice)
	}
	list := func(version, kind string, items []object) object {
		return object{"apiVersion": version, "kind": kind + "List", "metadata": object{"resourceVersion": "1"}, "items": items}
	}
	byPath := map[string]object{
		"/api/v1/nodes/" + n.name:                  node,
		"/api/v1/nodes":                            list("v1", "Node", []object{node}),
		"/api/v1/services":                         list("v1", "Service", all),
		"/apis/discovery.k8s.io/v1/endpointslices": list("discovery.k8s.io/v1", "EndpointSlice", slices),
		"/apis/networking.k8s.io/v1/servicecidrs":  list("networking.k8s.io/v1", "ServiceCIDR", []object{{"metadata": object{"name": "kubernetes"}, "spec": object{"cidrs": []string{"10.96.0.0/16"}}}}),
	}
	var l net.Listener
	if err := n.do(func() (err error) { l, err = net.Listen("tcp", "127.0.0.1:0"); return err }); err != nil {
		t.Fatal(err)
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
	go func() { _ = server.Serve(l) }()
	t.Cleanup(func() { server.Close() })
	return "http://" + l.Addr().String()
}

// proxyHealth is the address of kube-proxy's health check in each node.
const proxyHealth = "127.0.0.1:10256"

// runKubeProxy runs kube-proxy on every node until the test ends, and waits for the rules of the Services.
func (f *fabric) runKubeProxy(t *testing.T, mode string, services []*service) {
	path := kubeProxyPath(t)
	ctx := t.Context()
	var wg sync.WaitGroup
	t.Cleanup(wg.Wait)
	for _, n := range f.places[f.pods:] {
		mustRun(t, n.node, "ip route add default via 10.10.0.1")
		url := serveAPI(t, n, services)
		wg.Go(func() {
			// The zeros keep kube-proxy from changing settings of the whole machine.
			_, err := n.exec(ctx, path, "--master", url, "--hostname-override", n.name, "--proxy-mode", mode, "--cluster-cidr", "10.244.0.0/16", "--oom-score-adj", "0",
				"--conntrack-max-per-core", "0", "--conntrack-tcp-timeout-established", "0", "--conntrack-tcp-timeout-close-wait", "0", "--healthz-bind-address", proxyHealth)
			if ctx.Err() == nil {
				t.Errorf("kube-proxy on %s ended: %v", n.name, err)
			}
		})
	}
	dump := map[string][]string{"iptables": {"iptables-save"}, "nftables": {"nft", "list", "table", "ip", "kube-proxy"}}[mode]
	for _, n := range f.places[f.pods:] {
		scenario.Eventually(t, time.Minute, "kube-proxy's rules on "+n.name, func() error {
			if out, err := n.exec(ctx, dump...); !t.Failed() && (!strings.Contains(out, services[0].clusterIP()) || !strings.Contains(out, "shop/s1")) {
				return fmt.Errorf("missing: %w", cmp.Or(err, os.ErrNotExist))
			}
			return nil
		})
	}
}

func mustRun(t *testing.T, n *lab.Node, script string) {
	t.Helper()
	if out, err := n.Exec(scenario.Context(t, time.Minute), "sh", "-c", script); err != nil {
		t.Fatalf("%s: %v\n%s", script, err, out)
	}
}
