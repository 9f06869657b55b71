// Package calico installs Calico on the test cluster, from Calico's own manifests or with the tigera operator.
// BIRD and runit are Debian's. All other programs are Calico's.
package calico

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/causeway-net/causeway/test/cluster"
	"github.com/causeway-net/causeway/test/cluster/internal/image"
	"github.com/causeway-net/causeway/test/sandbox"
)

// Config describes an installation with IPv4 and IPv6.
type Config struct {
	// Pools and Objects are YAML of the group crd.projectcalico.org, and are required. They are applied before calico-node
	// starts. With the operator, the pools become part of the Installation.
	Pools, Objects string
	BGP            bool // otherwise the backend is vxlan
	HostLocal      bool // addresses come from each Node's podCIDRs, not from Calico's IPAM
}

// File is a manifest that a cluster's repository would hold.
type File struct {
	Name, YAML string
	ServerSide bool // its objects are too large for a client-side apply
}

// Kubectl runs `kubectl VERB` on the file, and returns all output.
func (f File) Kubectl(ctx context.Context, c *cluster.Cluster, verb string) (string, error) {
	cmd := c.KubectlCommand(ctx, verb, "-f", "-")
	if f.ServerSide && verb == "apply" {
		cmd.Args = append(cmd.Args, "--server-side", "--force-conflicts")
	}
	var out bytes.Buffer
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(f.YAML), &out, &out
	err := c.StartKubectl(cmd)
	if err == nil {
		err = cmd.Wait()
	}
	if err != nil {
		err = fmt.Errorf("kubectl %s %s: %w: %s", verb, f.Name, err, &out)
	}
	return out.String(), err
}

// Namespace returns the namespace of Calico's workloads.
func (r *Release) Namespace() string {
	if r.operator != "" {
		return "calico-system"
	}
	return "kube-system"
}

// Install installs the release, and returns the files that it applied. The first one has the CRDs.
func (r *Release) Install(ctx context.Context, c *cluster.Cluster, cfg Config) ([]File, error) {
	m, err := r.manifest(cfg)
	if err != nil {
		return nil, err
	}
	node, err := r.nodeImage(ctx, m.nodeImage)
	if err != nil {
		return nil, err
	}
	images := []*image.Image{node, r.cniImage(m.cniImage), r.controllersImage(m.controllersImage)}
	files := []File{{Name: "crds", YAML: m.crds}, {Name: "pools", YAML: cfg.Pools}, {Name: "objects", YAML: cfg.Objects}, {Name: "calico", YAML: m.workloads}}
	if r.operator != "" {
		var operatorImage string
		if files, operatorImage, err = r.operatorFiles(cfg); err != nil {
			return nil, err
		}
		images = append(images, r.operatorImages(operatorImage, m.nodeImage)...)
	}
	if r.typha {
		images = append(images, r.componentImage(m.nodeImage, "typha", "calico-typha"))
	}
	if err := loadImages(ctx, c, images); err != nil {
		return nil, err
	}
	for i, f := range files {
		_, err := f.Kubectl(ctx, c, "apply")
		if err == nil && i == 0 {
			_, err = c.Kubectl(ctx, "wait", "--for=condition=Established", timeout(time.Minute), "crd", "--all")
		}
		if err != nil {
			return nil, err
		}
	}
	return files, r.AwaitReady(ctx, c)
}

// AwaitReady waits until Calico's workloads are rolled out and all nodes are Ready.
func (r *Release) AwaitReady(ctx context.Context, c *cluster.Cluster) error {
	waits := []string{"wait --for=condition=Ready nodes --all"}
	workloads := []string{"daemonset/calico-node", "deployment/calico-kube-controllers"}
	if r.operator != "" {
		workloads = append(workloads, "deployment/calico-typha", "deployment/calico-apiserver", "deployment/goldmane")
	}
	if r.typha {
		workloads = append(workloads, "deployment/calico-typha")
	}
	for _, w := range workloads {
		waits = append(waits, "wait --for=create "+w, "rollout status "+w)
	}
	if r.operator != "" {
		waits = append(waits, "wait --for=condition=Available apiservice/v3.projectcalico.org", "wait --for=condition=Available tigerastatus --all")
	}
	for _, wait := range waits {
		if _, err := c.Kubectl(ctx, append(strings.Fields(wait), "-n", r.Namespace(), timeout(6*time.Minute))...); err != nil {
			pods, listErr := c.Kubectl(ctx, "get", "pods", "-A", "-o", "wide")
			return errors.Join(fmt.Errorf("%w\n%s", err, pods), listErr)
		}
	}
	return nil
}

func timeout(d time.Duration) string { return "--timeout=" + sandbox.Slow(d).String() }
