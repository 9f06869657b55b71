package kubelab

import (
	"context"
	"fmt"
	"os"

	"github.com/causeway-net/causeway/test/cluster/apiserver"
	"github.com/causeway-net/causeway/test/lab"
)

// kubeProxyAccount has the rights that kubeadm gives to kube-proxy.
const kubeProxyAccount = `
{apiVersion: v1, kind: ServiceAccount, metadata: {name: kube-proxy, namespace: kube-system}}
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, metadata: {name: kube-proxy},
  roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: "system:node-proxier"},
  subjects: [{kind: ServiceAccount, name: kube-proxy, namespace: kube-system}]}
`

// KubeProxy returns the real kube-proxy of a node that has joined under its own name. The caller starts it.
// mode is "iptables" or "nftables". clusterCIDR has the pods' range of each family, separated by a comma.
func (c *Cluster) KubeProxy(ctx context.Context, n *lab.Node, mode, clusterCIDR string) (*lab.Daemon, error) {
	const credentials = "/run/kube-proxy.kubeconfig"
	program := apiserver.Program("kube-proxy")
	if _, err := os.Stat(program); err != nil {
		return nil, fmt.Errorf("%w: run `make kubernetes-api` first", err)
	}
	if _, err := apiserver.ApplyYAML(ctx, c.Server.Config, []byte(kubeProxyAccount)); err != nil {
		return nil, err
	}
	token, err := c.Token(ctx, n.Name(), "kube-proxy")
	if err != nil {
		return nil, err
	}
	if err := os.WriteFile(n.Path(credentials), Kubeconfig(token), 0o600); err != nil {
		return nil, err
	}
	return n.NewDaemon("kube-proxy", program,
		"--kubeconfig", credentials, "--hostname-override", n.Name(), "--proxy-mode", mode, "--cluster-cidr", clusterCIDR,
		// The defaults of these two affect the whole machine.
		"--conntrack-max-per-core", "0", "--oom-score-adj", "0",
	), nil
}
