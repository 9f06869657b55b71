package cluster

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/causeway-net/causeway/test/sandbox"
)

// With Config.APIAddress three nodes run a control plane, as in docs/guides/api-server-address.md.

// The addresses of the API servers with Config.APIAddress. The first is kubeadm's controlPlaneEndpoint.
const (
	APIAddress4 = "192.0.2.10"
	APIAddress6 = "2001:db8::10"
)

// certificateKey encrypts the certificates that kubeadm passes to joining nodes.
var certificateKey = strings.Repeat("0123456789abcdef", 4)

// ControlPlaneNodes returns the nodes on which kubeadm runs an API server.
func (c *Cluster) ControlPlaneNodes() []*Node {
	if c.cfg.APIAddress {
		return c.Nodes()[:3]
	}
	return c.Nodes()[:1]
}

// startWithAPIAddress runs `kubeadm init`, installs Causeway from the first node, and joins the others.
func (c *Cluster) startWithAPIAddress(ctx context.Context, version string) error {
	root, err := Repository()
	if err != nil {
		return err
	}
	if err := c.LoadCauseway(ctx); err != nil {
		return err
	}
	example, err := os.ReadFile(filepath.Join(root, "deploy/examples/api-server-address/pod.yaml"))
	if err != nil {
		return err
	}
	pod := strings.Replace(string(example), APIAddress4, fmt.Sprintf("%s, %q", APIAddress4, APIAddress6), 1)
	for _, n := range c.ControlPlaneNodes() {
		if err := n.writeFile("/etc/kubernetes/manifests/causeway-host-address.yaml", pod); err != nil {
			return err
		}
	}
	first := c.nodes[0]
	configuration := strings.NewReplacer(
		"kind: InitConfiguration\n", "kind: InitConfiguration\ncertificateKey: "+certificateKey+"\n",
		"kind: ClusterConfiguration\n", fmt.Sprintf("kind: ClusterConfiguration\ncontrolPlaneEndpoint: %s:6443\napiServer: {certSANs: [%q]}\n", APIAddress4, APIAddress6),
	).Replace(first.initConfiguration(version))
	if err := first.kubeadm(ctx, "init", configuration, "--upload-certs"); err != nil {
		return err
	}
	c.cfg.Log.Info("kubeadm init is done")
	if err := first.apply(ctx, corefile); err != nil {
		return err
	}
	for _, file := range []string{"deploy/causeway.yaml", "deploy/examples/tutorial/peers.yaml"} {
		text, err := os.ReadFile(filepath.Join(root, file))
		if err != nil {
			return err
		}
		if err := first.apply(ctx, string(text)); err != nil {
			return err
		}
	}
	if err := c.AwaitAPIServer(ctx); err != nil {
		return err
	}
	c.cfg.Log.Info("the API server's address is advertised")
	return c.joinInTurn(ctx)
}

// joinInTurn joins one node at a time, because etcd accepts only one learner.
func (c *Cluster) joinInTurn(ctx context.Context) error {
	for _, n := range c.nodes[1:] {
		configuration := n.joinConfiguration()
		if slices.Contains(c.ControlPlaneNodes(), n) {
			configuration += fmt.Sprintf("controlPlane: {certificateKey: %s}\n", certificateKey)
		}
		if err := n.kubeadm(ctx, "join", configuration); err != nil {
			return err
		}
		c.cfg.Log.Info("kubeadm join is done", "node", n.Name())
	}
	return nil
}

// apply runs `kubectl apply` on a control plane node. It retries while new CRDs are not served yet.
func (n *Node) apply(ctx context.Context, manifests string) error {
	const path = "/run/apply.yaml"
	if err := n.writeFile(path, manifests); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, sandbox.Slow(2*time.Minute))
	defer cancel()
	return poll(ctx, time.Second, func() error {
		_, err := n.Exec(ctx, program("kubectl"), "--kubeconfig=/etc/kubernetes/admin.conf", "--cache-dir=/run/kubectl",
			"apply", "--server-side", "--force-conflicts", "-f", path)
		return err
	})
}
