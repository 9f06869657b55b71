package cluster

import (
	"context"
	_ "embed"
	"path/filepath"
	"strings"
)

//go:embed coredns.yaml
var coreDNS string

// StartDNS runs CoreDNS behind the Service kube-dns. It never forwards a query. extra is added to its Corefile.
func (c *Cluster) StartDNS(ctx context.Context, extra string) error {
	if err := c.LoadImage(ctx, filepath.Join(Images(), "coredns.tar")); err != nil {
		return err
	}
	const key = "Corefile: |"
	if err := c.Apply(ctx, strings.Replace(coreDNS, key, key+strings.ReplaceAll("\n"+extra, "\n", "\n    "), 1)); err != nil {
		return err
	}
	_, err := c.Kubectl(ctx, "-n", "kube-system", "rollout", "status", "deployment/coredns", "--timeout=120s")
	return err
}

// StopDNS deletes the pods and the Service of StartDNS.
func (c *Cluster) StopDNS(ctx context.Context) error {
	_, err := c.Kubectl(ctx, "-n", "kube-system", "delete", "--ignore-not-found", "--cascade=foreground", "deployment/coredns", "service/kube-dns")
	return err
}
