package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/causeway-net/causeway/test/cluster/apiserver"
	"github.com/causeway-net/causeway/test/cluster/internal/machine"
)

// With Config.Kubeadm the first node runs `kubeadm init` and the others run `kubeadm join`. The control plane, kube-proxy
// and CoreDNS are then kubeadm's pods, and the machine "cp" is only the administrator's workstation.

const (
	kubeadmFile  = "/etc/kubernetes/kubeadm.yaml"
	kubeadmToken = "abcdef.0123456789abcdef" // valid only in the cluster's own network namespaces
)

// kubeletService replaces the systemd unit of kubeadm's packages. It fails until kubeadm has written these files, and
// the machine starts it again every second.
const kubeletService = `. /var/lib/kubelet/kubeadm-flags.env && exec "$0" --config=/var/lib/kubelet/config.yaml ` +
	`--kubeconfig=/etc/kubernetes/kubelet.conf --bootstrap-kubeconfig=/etc/kubernetes/bootstrap-kubelet.conf $KUBELET_KUBEADM_ARGS`

// corefile replaces kubeadm's, because the CoreDNS of `make conformance` lacks the plugins for forwarding and metrics.
const corefile = `apiVersion: v1
kind: ConfigMap
metadata: {name: coredns, namespace: kube-system}
data:
  Corefile: |
    .:53 {
        errors
        health
        ready
        kubernetes cluster.local in-addr.arpa ip6.arpa
    }
`

func checkKubeadm() error {
	if _, ok := apiserver.Prebuilt("kubeadm"); !ok {
		return fmt.Errorf("kubeadm is missing: set %s to a directory with the programs of a Kubernetes release", apiserver.PrebuiltVar)
	}
	if !exists(program("coredns")) {
		return errors.New("CoreDNS is missing: run `go run ./test/cluster/cmd/kubernetes conformance`")
	}
	return nil
}

// startWithKubeadm starts the container runtimes and bootstraps Kubernetes on the nodes.
func (c *Cluster) startWithKubeadm(ctx context.Context) error {
	first := c.nodes[0]
	version, err := first.Exec(ctx, program("kubeadm"), "version", "--output=short")
	if err != nil {
		return err
	}
	version = strings.TrimSpace(version)
	if err := c.eachNode(func(n *Node) error { return n.startRuntime(ctx) }); err != nil {
		return err
	}
	if err := c.loadKubeadmImages(ctx, version); err != nil {
		return err
	}
	// kubeadm uses a CA that it finds, so the administrator's certificate is valid.
	for _, name := range []string{"ca.crt", "ca.key"} {
		text, err := os.ReadFile(c.pki(name))
		if err != nil {
			return err
		}
		if err := first.writeFile("/etc/kubernetes/pki/"+name, string(text)); err != nil {
			return err
		}
	}
	if c.cfg.APIAddress {
		return c.startWithAPIAddress(ctx, version)
	}
	if err := first.kubeadm(ctx, "init", first.initConfiguration(version)); err != nil {
		return err
	}
	if err := c.Apply(ctx, corefile); err != nil {
		return err
	}
	return c.eachNode(func(n *Node) error {
		if n == first {
			return nil
		}
		return n.kubeadm(ctx, "join", n.joinConfiguration())
	})
}

func (n *Node) writeFile(path, text string) error {
	if err := os.MkdirAll(filepath.Dir(n.Path(path)), 0o755); err != nil {
		return err
	}
	return os.WriteFile(n.Path(path), []byte(text), 0o600)
}

func (n *Node) kubeadm(ctx context.Context, command, configuration string, flags ...string) error {
	if err := n.writeFile(kubeadmFile, configuration); err != nil {
		return err
	}
	if err := n.startKubelet(ctx); err != nil {
		return err
	}
	// The system check needs the kernel's configuration and modules.
	args := []string{"env", "PATH=" + filepath.Dir(program("kubelet")) + ":" + machine.Path,
		"kubeadm", command, "--config=" + kubeadmFile, "--ignore-preflight-errors=SystemVerification"}
	_, err := n.Exec(ctx, append(args, flags...)...)
	return err
}

func (n *Node) registration() string {
	return fmt.Sprintf(`nodeRegistration:
  imagePullPolicy: Never
  kubeletExtraArgs:
  - {name: node-ip, value: "%s,%s"}
  - {name: node-labels, value: "%s=rack%d"}
`, n.place.v4.Addr(), n.place.v6.Addr(), RackLabel, n.place.rack)
}

func (n *Node) initConfiguration(version string) string {
	return fmt.Sprintf(`apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
bootstrapTokens: [{token: %s}]
localAPIEndpoint: {advertiseAddress: %s}
%s---
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: %s
networking: {podSubnet: "%s,%s", serviceSubnet: "%s,%s"}
---
%s---
%s`, kubeadmToken, n.place.v4.Addr(), n.registration(), version, PodCIDR4, PodCIDR6, ServiceCIDR4, ServiceCIDR6,
		kubeletConfig("/etc/kubernetes/pki/ca.crt"), n.cluster.sharedProxyConfig())
}

func (n *Node) joinConfiguration() string {
	return fmt.Sprintf(`apiVersion: kubeadm.k8s.io/v1beta4
kind: JoinConfiguration
discovery:
  bootstrapToken: {token: %s, apiServerEndpoint: "%s", unsafeSkipCAVerification: true}
%s`, kubeadmToken, strings.TrimPrefix(n.cluster.apiURL(), "https://"), n.registration())
}
