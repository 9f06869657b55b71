// Package calico installs Calico on the test cluster from Calico's own manifests/calico.yaml. Felix, confd, the CNI
// plugin, its IPAM and kube-controllers are Calico's programs. BIRD and runit are Debian's.
package calico

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/causeway-net/causeway/test/cluster"
	"github.com/causeway-net/causeway/test/sandbox"
)

// Namespace has Calico's workloads.
const Namespace = "kube-system"

// Install installs the release with IPv4 and IPv6 and without default pools. objects is YAML of the group
// crd.projectcalico.org, which must include the pools. It is applied before calico-node starts. Without bgp the
// backend is vxlan.
func (r *Release) Install(ctx context.Context, c *cluster.Cluster, objects string, bgp bool) error {
	m, err := r.manifest(bgp)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp(c.Dir(), "calico-images-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	archives, err := r.writeImages(ctx, m, dir)
	if err != nil {
		return err
	}
	if err := c.LoadImage(ctx, archives...); err != nil {
		return err
	}
	if err := c.Apply(ctx, m.crds); err != nil {
		return err
	}
	if _, err := c.Kubectl(ctx, "wait", "--for=condition=Established", timeout(time.Minute), "crd", "--all"); err != nil {
		return err
	}
	if err := c.Apply(ctx, objects+"\n---\n"+m.workloads); err != nil {
		return err
	}
	return AwaitReady(ctx, c)
}

// AwaitReady waits until Calico's workloads are rolled out and all nodes are Ready.
func AwaitReady(ctx context.Context, c *cluster.Cluster) error {
	for _, args := range [][]string{
		{"rollout", "status", "daemonset/calico-node"},
		{"wait", "--for=condition=Ready", "nodes", "--all"},
		{"rollout", "status", "deployment/calico-kube-controllers"},
	} {
		if _, err := c.Kubectl(ctx, append(args, "-n", Namespace, timeout(3*time.Minute))...); err != nil {
			pods, listErr := c.Kubectl(ctx, "-n", Namespace, "get", "pods", "-o", "wide")
			return errors.Join(fmt.Errorf("%w\n%s", err, pods), listErr)
		}
	}
	return nil
}

func timeout(d time.Duration) string { return "--timeout=" + sandbox.Slow(d).String() }
