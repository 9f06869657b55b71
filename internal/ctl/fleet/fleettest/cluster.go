// Package fleettest fakes the parts of the API server and of the agents that package fleet uses.
package fleettest

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/gorilla/websocket"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/causeway-net/causeway/api/egress"
	v3 "github.com/causeway-net/causeway/api/v3"
)

// Cluster defines the fake cluster.
type Cluster struct {
	Nodes []string
	// Pod modifies a node's agent pod, which is running and ready by default. It returns false to omit the pod.
	// Optional.
	Pod func(node string, p *corev1.Pod) bool
	// Run fakes causewayctl on a node. args excludes the binary name. ctx is cancelled when the client disconnects.
	Run func(ctx context.Context, node string, args []string) (out string, err error)
	// Follow fakes causewayctl --follow and calls send for each line. If it is nil, Run handles the command.
	Follow func(ctx context.Context, node string, send func(line string)) error
	// Meta changes the metadata of a Node; optional.
	Meta   func(*metav1.ObjectMeta)
	Blocks []v3.IPAMBlock
	Pools  []v3.IPPool
	Events []corev1.Event
	// Gateways are the EgressGateways of all namespaces.
	Gateways []egress.EgressGateway
	// Addresses has each node's InternalIPs. Pods excludes the agents' pods.
	Addresses map[string][]string
	Pods      []corev1.Pod
	Services  []corev1.Service
	Slices    []discoveryv1.EndpointSlice
	// Lists has further responses by their paths. A nil value is forbidden.
	Lists map[string]any
	// Forbidden denies pods/exec, while listing is still allowed.
	Forbidden bool
	// Unreached lists the nodes whose kubelet the API server cannot reach.
	Unreached []string
}

// Start serves the cluster until the test ends, and returns a kubeconfig for it.
func (c *Cluster) Start(t testing.TB) string {
	t.Helper()
	mux := http.NewServeMux()
	mux.HandleFunc("GET /api/v1/nodes", c.nodes)
	mux.HandleFunc("GET /api/v1/nodes/{name}", func(w http.ResponseWriter, r *http.Request) { serveObject(w, r, c.fullNodes()) })
	mux.HandleFunc("GET /api/v1/namespaces/{namespace}/pods/{name}", func(w http.ResponseWriter, r *http.Request) { serveObject(w, r, c.Pods) })
	mux.HandleFunc("GET /api/v1/namespaces/{namespace}/services/{name}", func(w http.ResponseWriter, r *http.Request) { serveObject(w, r, c.Services) })
	mux.HandleFunc("GET /apis/discovery.k8s.io/v1/namespaces/{namespace}/endpointslices", c.slices)
	mux.HandleFunc("GET /api/v1/namespaces/kube-system/pods", c.pods)
	mux.HandleFunc("/api/v1/namespaces/kube-system/pods/{pod}/exec", c.exec)
	mux.HandleFunc("GET /api/v1/namespaces/kube-system/pods/{pod}/log", func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Get("previous") == "true" {
			writeJSON(w, http.StatusBadRequest, metav1.Status{APIVersion: "v1", Kind: "Status", Status: metav1.StatusFailure, Code: http.StatusBadRequest})
			return
		}
		fmt.Fprintf(w, "log of %s, password=hunter2\n", r.PathValue("pod"))
	})
	mux.HandleFunc("GET /apis/projectcalico.org/v3/ipamblocks", func(w http.ResponseWriter, _ *http.Request) {
		writeJSON(w, http.StatusOK, v3.IPAMBlockList{APIVersion: "projectcalico.org/v3", Kind: "IPAMBlockList", Items: c.Blocks})
	})
	mux.HandleFunc("GET /apis/projectcalico.org/v3/ippools", func(w http.ResponseWriter, _ *http.Request) {
		writeJSON(w, http.StatusOK, v3.IPPoolList{Items: c.Pools})
	})
	mux.HandleFunc("GET /apis/projectcalico.org/v3/kubecontrollersconfigurations", func(w http.ResponseWriter, _ *http.Request) {
		writeJSON(w, http.StatusOK, v3.KubeControllersConfigurationList{})
	})
	mux.HandleFunc("GET /api/v1/namespaces/{namespace}/events", func(w http.ResponseWriter, _ *http.Request) {
		writeJSON(w, http.StatusOK, corev1.EventList{Items: c.Events})
	})
	mux.HandleFunc("GET /apis/causeway-net.github.io/v1/egressgateways", func(w http.ResponseWriter, _ *http.Request) {
		writeJSON(w, http.StatusOK, egress.EgressGatewayList{Items: c.Gateways})
	})
	for path, list := range c.Lists {
		mux.HandleFunc("GET "+path, func(w http.ResponseWriter, _ *http.Request) {
			if list == nil {
				w.WriteHeader(http.StatusForbidden)
				return
			}
			writeJSON(w, http.StatusOK, list)
		})
	}
	srv := httptest.NewServer(mux)
	t.Cleanup(srv.Close)
	t.Cleanup(srv.CloseClientConnections)
	path := filepath.Join(t.TempDir(), "kubeconfig")
	text := fmt.Sprintf(`{apiVersion: v1, kind: Config, current-context: it, clusters: [{name: it, cluster: {server: "%s"}}],
contexts: [{name: it, context: {cluster: it, user: me}}], users: [{name: me, user: {}}]}`, srv.URL)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func writeJSON(w http.ResponseWriter, code int, what any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(code)
	_ = json.NewEncoder(w).Encode(what) // fails only if the client disconnected
}

// selected reports whether the request's field selector matches the node.
func selected(r *http.Request, field, node string) bool {
	s := r.URL.Query().Get("fieldSelector")
	return s == "" || s == field+"="+node
}

// serveObject responds with the object that the request path names, or with 404.
func serveObject[T any, P interface {
	*T
	metav1.Object
}](w http.ResponseWriter, r *http.Request, all []T) {
	for i := range all {
		if o := P(&all[i]); o.GetName() == r.PathValue("name") && o.GetNamespace() == r.PathValue("namespace") {
			writeJSON(w, http.StatusOK, o)
			return
		}
	}
	writeJSON(w, http.StatusNotFound, metav1.Status{
		APIVersion: "v1", Kind: "Status", Status: metav1.StatusFailure, Reason: metav1.StatusReasonNotFound, Code: http.StatusNotFound,
	})
}

func (c *Cluster) slices(w http.ResponseWriter, r *http.Request) {
	list := discoveryv1.EndpointSliceList{APIVersion: "discovery.k8s.io/v1", Kind: "EndpointSliceList"}
	for _, s := range c.Slices {
		if s.Namespace == r.PathValue("namespace") && r.URL.Query().Get("labelSelector") == discoveryv1.LabelServiceName+"="+s.Labels[discoveryv1.LabelServiceName] {
			list.Items = append(list.Items, s)
		}
	}
	writeJSON(w, http.StatusOK, list)
}

func (c *Cluster) fullNodes() (out []corev1.Node) {
	for _, name := range c.Nodes {
		n := corev1.Node{Name: name}
		for _, a := range c.Addresses[name] {
			n.Status.Addresses = append(n.Status.Addresses, corev1.NodeAddress{Type: corev1.NodeInternalIP, Address: a})
		}
		out = append(out, n)
	}
	return out
}

func (c *Cluster) nodes(w http.ResponseWriter, r *http.Request) {
	if !strings.Contains(r.Header.Get("Accept"), "PartialObjectMetadata") {
		writeJSON(w, http.StatusOK, corev1.NodeList{Items: c.fullNodes()})
		return
	}
	list := metav1.PartialObjectMetadataList{APIVersion: "meta.k8s.io/v1", Kind: "PartialObjectMetadataList"}
	for _, n := range c.Nodes {
		if selected(r, "metadata.name", n) {
			meta := metav1.ObjectMeta{Name: n}
			if c.Meta != nil {
				c.Meta(&meta)
			}
			list.Items = append(list.Items, metav1.PartialObjectMetadata{APIVersion: "meta.k8s.io/v1", Kind: "PartialObjectMetadata", ObjectMeta: meta})
		}
	}
	writeJSON(w, http.StatusOK, list)
}

func (c *Cluster) pods(w http.ResponseWriter, r *http.Request) {
	list := corev1.PodList{APIVersion: "v1", Kind: "PodList"}
	selector, err := labels.Parse(r.URL.Query().Get("labelSelector"))
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	for _, n := range c.Nodes {
		p := corev1.Pod{
			Name: "agent-" + n, Namespace: "kube-system", Spec: corev1.PodSpec{NodeName: n, Containers: []corev1.Container{{Name: "agent"}}},
			Status: corev1.PodStatus{Phase: corev1.PodRunning, ContainerStatuses: []corev1.ContainerStatus{{
				Name: "agent", Ready: true, State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{}},
			}}},
		}
		p.Labels = map[string]string{"app.kubernetes.io/name": "causeway", "app.kubernetes.io/component": "agent"}
		if selected(r, "spec.nodeName", n) && (c.Pod == nil || c.Pod(n, &p)) && selector.Matches(labels.Set(p.Labels)) {
			list.Items = append(list.Items, p)
		}
	}
	writeJSON(w, http.StatusOK, list)
}

// The channels of v5.channel.k8s.io (k8s.io/apimachinery, util/remotecommand).
const (
	stdout = 1
	stderr = 2
	ended  = 3
)

func (c *Cluster) exec(w http.ResponseWriter, r *http.Request) {
	node := strings.TrimPrefix(r.PathValue("pod"), "agent-")
	if c.Forbidden || !slices.Contains(c.Nodes, node) {
		writeJSON(w, http.StatusForbidden, metav1.Status{
			APIVersion: "v1", Kind: "Status", Status: metav1.StatusFailure, Reason: metav1.StatusReasonForbidden, Code: http.StatusForbidden,
			Message: fmt.Sprintf("pods %q is forbidden: User \"me\" cannot get resource \"pods/exec\" in API group \"\"", r.PathValue("pod")),
		})
		return
	}
	if slices.Contains(c.Unreached, node) {
		writeJSON(w, http.StatusInternalServerError, metav1.Status{
			APIVersion: "v1", Kind: "Status", Status: metav1.StatusFailure, Code: http.StatusInternalServerError,
			Message: "error dialing backend: dial tcp 192.0.2.1:10250: connect: connection refused",
		})
		return
	}
	up := websocket.Upgrader{Subprotocols: []string{"v5.channel.k8s.io"}}
	conn, err := up.Upgrade(w, r, nil)
	if err != nil {
		return // Upgrade has sent the error response
	}
	defer conn.Close()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	go func() { // read only to detect that the client disconnects
		defer cancel()
		for {
			if _, _, err := conn.ReadMessage(); err != nil {
				return
			}
		}
	}()
	command := r.URL.Query()["command"]
	if len(command) == 0 || command[0] != "causewayctl" || r.URL.Query().Get("container") != "agent" {
		command = []string{"", "not causewayctl in the agent's container"}
	}
	send := func(channel byte, text string) {
		_ = conn.WriteMessage(websocket.BinaryMessage, append([]byte{channel}, text...))
	}
	var (
		out     string
		failure error
	)
	if c.Follow != nil && slices.Contains(command, "--follow") {
		failure = c.Follow(ctx, node, func(line string) { send(stdout, line+"\n") })
	} else {
		out, failure = c.Run(ctx, node, command[1:])
	}
	for len(out) > 0 { // in chunks, like a container runtime
		n := min(len(out), 32<<10)
		send(stdout, out[:n])
		out = out[n:]
	}
	if failure != nil {
		send(stderr, "causewayctl: "+failure.Error()+"\n")
		send(ended, `{"status":"Failure","reason":"NonZeroExitCode","message":"command terminated with exit code 1","details":{"causes":[{"reason":"ExitCode","message":"1"}]}}`)
	} else {
		send(ended, `{"status":"Success"}`)
	}
	_ = conn.WriteMessage(websocket.CloseMessage, websocket.FormatCloseMessage(websocket.CloseNormalClosure, ""))
	<-ctx.Done()
}
