package calico

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/causeway-net/causeway/test/cluster"
	"github.com/causeway-net/causeway/test/cluster/internal/image"
)

// loadImages imports images on all nodes.
func loadImages(ctx context.Context, c *cluster.Cluster, images []*image.Image) error {
	archive := filepath.Join(c.Dir(), "calico-image.tar")
	defer os.Remove(archive)
	for _, img := range images {
		if err := img.Write(archive); err != nil {
			return err
		}
		if err := c.LoadImage(ctx, archive); err != nil {
			return err
		}
	}
	return nil
}

func (r *Release) cniImage(name string) *image.Image {
	img := &image.Image{Names: []string{name}, Config: image.Config{Cmd: []string{"/opt/cni/bin/install"}, Env: []string{"PATH=/opt/cni/bin"}}}
	for _, program := range []string{"calico", "install"} {
		img.Copy("/opt/cni/bin/"+program, filepath.Join(r.bin, program), 0o755)
	}
	img.Symlink("/opt/cni/bin/calico-ipam", "calico") // the installer copies its target
	for _, plugin := range []string{"loopback", "portmap", "bandwidth", "host-local"} {
		img.Copy("/opt/cni/bin/"+plugin, filepath.Join(r.root, "bin", plugin), 0o755) // from `make plugins`
	}
	return img
}

func (r *Release) controllersImage(name string) *image.Image {
	img := &image.Image{Names: []string{name},
		Config: image.Config{Entrypoint: []string{"/usr/bin/kube-controllers"}, Env: []string{image.Path}, User: "999"}}
	for _, program := range []string{"kube-controllers", "check-status"} {
		img.Copy("/usr/bin/"+program, filepath.Join(r.bin, program), 0o755)
	}
	img.Dir("/status", 0o777)
	img.Dir("/profiles", 0o777)
	return img
}

// programImage returns an image with one program.
func programImage(name, program string) *image.Image {
	path := "/usr/bin/" + filepath.Base(program)
	img := &image.Image{Names: []string{name}, Config: image.Config{Entrypoint: []string{path}, Env: []string{image.Path}, User: "10001:10001"}}
	img.Copy(path, program, 0o755)
	img.Dir("/tmp", 0o1777)
	return img
}

// componentImage returns the image of one of Calico's programs, with the registry and tag of nodeImage.
func (r *Release) componentImage(nodeImage, name, program string) *image.Image {
	return programImage(strings.Replace(nodeImage, "/node:", "/"+name+":", 1), filepath.Join(r.bin, program))
}

// krtTunnel matches the assignment of an attribute that only Calico's fork of BIRD has. IPIP pools need it.
var krtTunnel = regexp.MustCompile(`krt_tunnel = "[^"]*";`)

// nodeImageEnv is in the image, so it applies from Felix's first start, also in the operator's DaemonSet.
var nodeImageEnv = []string{
	image.Path,
	"SVDIR=/etc/service/enabled",
	"FELIX_USAGEREPORTINGENABLED=false",
	"FELIX_DebugSkipCTLBCleanup=true", // Felix 3.32 panics in that cleanup if it is built without cgo
}

// nodeImage lacks the program mountns, so that the init container for eBPF cannot mount the host's cgroups.
func (r *Release) nodeImage(ctx context.Context, name string) (*image.Image, error) {
	system, err := r.system(ctx)
	if err != nil {
		return nil, err
	}
	img := &image.Image{Names: []string{name}, Config: image.Config{Cmd: []string{"start_runit"}, Env: nodeImageEnv}}
	img.Copy("/usr/bin/bash", "/bin/bash", 0o755) // for the log files, which the operator enables
	img.Copy("/usr/bin/busybox", "/bin/busybox", 0o755)
	for _, applet := range []string{"sh", "cat", "cp", "env", "ls", "mkdir", "rm", "sleep", "tee", "touch", "which"} {
		img.Symlink("/usr/bin/"+applet, "busybox")
	}
	img.Symlink("/usr/bin/birdcl", "../sbin/birdc")
	img.Symlink("/var/run", "../run")
	img.Copy("/usr/bin/calico-node", filepath.Join(r.bin, "calico-node"), 0o755)
	err = errors.Join(
		addTree(img, "/", system),
		addTree(img, "/etc", filepath.Join(r.source, nodeFiles, "etc")),
		addTree(img, "/usr/sbin", filepath.Join(r.source, nodeFiles, "sbin")),
		addTree(img, "/etc", filepath.Join(r.source, confdFiles)))
	return img, err
}

// addTree adds the files below source. All become executable, because a source archive can lack file modes.
func addTree(img *image.Image, target, source string) error {
	return filepath.WalkDir(source, func(file string, d fs.DirEntry, err error) error {
		if err != nil || file == source {
			return err
		}
		to := filepath.Join(target, strings.TrimPrefix(file, source))
		switch {
		case d.IsDir():
			img.Dir(to, 0o755)
		case d.Type() == fs.ModeSymlink:
			link, err := os.Readlink(file)
			img.Symlink(to, link)
			return err
		case strings.HasSuffix(file, ".template"):
			text, err := os.ReadFile(file)
			img.Text(to, krtTunnel.ReplaceAllString(string(text), ""))
			return err
		default:
			img.Copy(to, file, 0o755)
		}
		return nil
	})
}

// system returns a cached directory with Debian's iptables, nftables, ipset, BIRD 1 and runit. BIRD 1 is only unpacked,
// because its package conflicts with bird2.
func (r *Release) system(ctx context.Context) (string, error) {
	dir := filepath.Join(cacheDir(), "rootfs")
	if _, err := os.Stat(dir); err == nil {
		return dir, nil
	}
	partial := dir + ".new"
	if err := os.RemoveAll(partial); err != nil {
		return "", err
	}
	script := filepath.Join(r.root, "deploy/image/rootfs")
	if out, err := exec.CommandContext(ctx, script, "--with", "bird runit", partial).CombinedOutput(); err != nil {
		return "", fmt.Errorf("%s: %w: %s; try `apt-get update`", script, err, out)
	}
	return dir, os.Rename(partial, dir)
}
