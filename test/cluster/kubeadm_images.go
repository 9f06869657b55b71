package cluster

import (
	"context"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/causeway-net/causeway/test/cluster/internal/image"
)

// loadKubeadmImages builds the images that kubeadm needs from the cluster's programs, because nodes cannot pull images.
func (c *Cluster) loadKubeadmImages(ctx context.Context, version string) error {
	first := c.nodes[0]
	list, err := first.Exec(ctx, program("kubeadm"), "config", "images", "list", "--kubernetes-version="+version)
	if err != nil {
		return err
	}
	for reference := range strings.FieldsSeq(list) {
		name, _, _ := strings.Cut(path.Base(reference), ":")
		m := &image.Image{Names: []string{reference}, Config: image.Config{Env: []string{image.Path}}}
		load := c.LoadImage
		switch name {
		case "pause":
			continue // containerd's configuration names its own
		case "coredns":
			m.Config.Entrypoint = []string{"/bin/coredns"}
		case "kube-proxy":
			m.Symlink("/usr/local/bin/kube-proxy", "/bin/kube-proxy")
			if err := addPacketFilterTools(m); err != nil {
				return err
			}
		default:
			load = func(ctx context.Context, tars ...string) error {
				for _, n := range c.ControlPlaneNodes() {
					if err := n.LoadImage(ctx, tars[0]); err != nil {
						return err
					}
				}
				return nil
			}
		}
		if err := m.Program(program(name)); err != nil {
			return err
		}
		m.Dir("/tmp", 0o1777)
		tar := filepath.Join(c.dir, name+".tar")
		if err := m.Write(tar); err != nil {
			return err
		}
		if err := load(ctx, tar); err != nil {
			return err
		}
		if err := os.Remove(tar); err != nil {
			return err
		}
	}
	return nil
}

// addPacketFilterTools adds the programs that kube-proxy runs, and the extensions that iptables loads.
func addPacketFilterTools(m *image.Image) error {
	for _, tool := range []string{"nft", "xtables-nft-multi"} {
		if err := m.Program(tool); err != nil {
			return err
		}
	}
	for _, name := range []string{"iptables", "ip6tables"} {
		for _, suffix := range []string{"", "-save", "-restore"} {
			m.Symlink("/bin/"+name+suffix, "xtables-nft-multi")
		}
	}
	for _, pattern := range []string{"/usr/lib/*/xtables/*.so", "/lib/*/libm.so.6", "/etc/protocols"} {
		files, err := filepath.Glob(pattern)
		if err != nil {
			return err
		}
		for _, file := range files {
			m.Copy(file, file, 0o755)
		}
	}
	return nil
}
