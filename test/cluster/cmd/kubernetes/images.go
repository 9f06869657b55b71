package main

import (
	"crypto/sha256"
	_ "embed"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	cluster "github.com/causeway-net/causeway/test/cluster"
	"github.com/causeway-net/causeway/test/cluster/internal/image"
	"github.com/causeway-net/causeway/test/cluster/internal/pki"
)

// itself is part of what an image depends on.
//
//go:embed images.go
var itself []byte

// The names under which the conformance suite requests upstream's images.
const (
	pauseName      = "registry.k8s.io/pause:3.10.2"
	busyboxName    = "registry.k8s.io/e2e-test-images/busybox:1.37.0-2"
	agnhostName    = "registry.k8s.io/e2e-test-images/agnhost:2.66.1"
	dnsTestingName = "registry.k8s.io/e2e-test-images/glibc-dns-testing:2.1.1"
)

// checkUpstreamNames returns an error if the conformance suite requests an image under another name. The nodes cannot
// pull images, so its specs would time out.
func (b *builder) checkUpstreamNames() error {
	list, err := exec.Command(filepath.Join(b.bin, "e2e.test"), "-list-images").Output()
	if err != nil {
		return fmt.Errorf("e2e.test -list-images: %w", err)
	}
	for _, name := range []string{pauseName, busyboxName, agnhostName, dnsTestingName} {
		if !slices.Contains(strings.Fields(string(list)), name) {
			return fmt.Errorf("`e2e.test -list-images` does not list %s: update the tag in images.go", name)
		}
	}
	return nil
}

type recipe struct {
	name    string
	make    func(b *builder, to string) error
	modules []string // the modules of the image's programs
}

// images makes the images that are missing, or were made by another version of this file or of their programs.
func (b *builder) images(recipes []recipe) error {
	for _, r := range recipes {
		tar := filepath.Join(cluster.Images(), r.name+".tar")
		h := sha256.New()
		h.Write(itself)
		for _, module := range r.modules {
			if m := b.checked[module]; m != nil {
				h.Write([]byte(m.sum))
			}
		}
		sum := fmt.Sprintf("%x", h.Sum(nil))
		if was, err := os.ReadFile(tar + ".sum"); err == nil && string(was) == sum && exists(tar) {
			continue
		}
		if err := r.make(b, tar); err != nil {
			return err
		}
		if err := os.WriteFile(tar+".sum", []byte(sum), 0o644); err != nil {
			return err
		}
		fmt.Println("made image", tar)
	}
	return nil
}

// pauseSource is the first process of a pod. It is C, because tests run hundreds of pods. SIG_IGN lets the kernel reap
// orphans (wait(2)).
const pauseSource = `#include <signal.h>
#include <unistd.h>
static void stop(int number) { _exit(0); }
int main(void) {
	signal(SIGINT, stop);
	signal(SIGTERM, stop);
	signal(SIGCHLD, SIG_IGN);
	for (;;) pause();
}
`

func (b *builder) pause(to string) error {
	dir, err := os.MkdirTemp("", "causeway-pause-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	bin := filepath.Join(dir, "pause")
	gcc := exec.Command("gcc", "-Os", "-s", "-static", "-o", bin, "-x", "c", "-")
	gcc.Stdin = strings.NewReader(pauseSource)
	if out, err := gcc.CombinedOutput(); err != nil {
		return fmt.Errorf("pause: gcc: %w: %s", err, out)
	}
	m := &image.Image{Names: []string{pauseName},
		Config: image.Config{Entrypoint: []string{"/pause"}, Env: []string{"PATH=/"}, User: "65535:65535", WorkingDir: "/"}}
	m.Copy("/pause", bin, 0o755)
	return m.Write(to)
}

// busybox fills an image with a static busybox and what a small system needs.
func busybox(m *image.Image) error {
	out, err := exec.Command("/bin/busybox", "--list").Output()
	if err != nil {
		return fmt.Errorf("busybox: %w", err)
	}
	m.Copy("/bin/busybox", "/bin/busybox", 0o755)
	for name := range strings.FieldsSeq(string(out)) {
		if name != "busybox" {
			m.Symlink("/bin/"+name, "busybox")
		}
	}
	for _, dir := range []string{"/root", "/home", "/var", "/usr/bin"} {
		m.Dir(dir, 0o755)
	}
	m.Dir("/tmp", 0o1777)
	m.Text("/etc/passwd", "root:x:0:0:root:/root:/bin/sh\nnobody:x:65534:65534:nobody:/:/bin/false\n")
	m.Text("/etc/group", "root:x:0:\nnogroup:x:65534:\n")
	m.Text("/etc/nsswitch.conf", "hosts: files dns\n")
	return nil
}

func (b *builder) busyboxImage(to string) error {
	m := &image.Image{Names: []string{busyboxName, "docker.io/library/busybox:latest"},
		Config: image.Config{Cmd: []string{"sh"}, Env: []string{image.Path}}}
	if err := busybox(m); err != nil {
		return err
	}
	return m.Write(to)
}

// agnhost is busybox, the program with SCTP of its own, and real tools in busybox's place: its own wget and
// nslookup cannot resolve names when linked statically. bash is the shell, since
// busybox's would run its own tools first.
func (b *builder) agnhost(to string) error {
	m := &image.Image{Names: []string{agnhostName, cluster.AgnhostImage},
		Config: image.Config{Entrypoint: []string{"/agnhost"}, Cmd: []string{"pause"}, Env: []string{image.Path}}}
	if err := busybox(m); err != nil {
		return err
	}
	for _, tool := range []string{"bash", "curl", "nc", "dig", "getent", "ip", "ss", "iperf", "socat", "tcpdump", "arping", "ping", "conntrack"} {
		if err := m.Program(tool); err != nil {
			return fmt.Errorf("agnhost: %w", err)
		}
	}
	m.Symlink("/bin/sh", "bash")
	// Upstream's program speaks SCTP through the kernel; ours, without its help.
	m.Copy("/agnhost-upstream", filepath.Join(b.bin, "agnhost"), 0o755)
	m.Copy("/agnhost", filepath.Join(b.bin, "agnhost-sctp"), 0o755)
	m.Symlink("/agnhost-2", "agnhost")
	m.Dir("/uploads", 0o755)
	// `agnhost porter` serves TLS with this certificate.
	keys, err := os.MkdirTemp("", "causeway-agnhost-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(keys)
	authority, err := pki.New(keys)
	if err != nil {
		return err
	}
	if err := authority.Issue(pki.Subject{File: "localhost", User: "localhost", Server: []string{"127.0.0.1", "::1"}}); err != nil {
		return err
	}
	for _, file := range []string{"localhost.crt", "localhost.key"} {
		m.Copy("/"+file, filepath.Join(keys, file), 0o644)
	}
	// Specs about users run as these.
	m.Text("/etc/passwd", "root:x:0:0:root:/root:/bin/sh\nnobody:x:65534:65534:nobody:/:/bin/false\nuser-defined-in-image:x:1000:1000::/:/bin/sh\n")
	m.Text("/etc/group", "root:x:0:\nnogroup:x:65534:\ngroup-defined-in-image:x:50000:user-defined-in-image\n")
	return m.Write(to)
}

// dnsTesting asks for names as glibc does, which agnhost's image upstream (musl) does not.
func (b *builder) dnsTesting(to string) error {
	m := &image.Image{Names: []string{dnsTestingName}, Config: image.Config{Cmd: []string{"sh"}, Env: []string{image.Path}}}
	if err := busybox(m); err != nil {
		return err
	}
	for _, tool := range []string{"bash", "dig", "getent"} {
		if err := m.Program(tool); err != nil {
			return fmt.Errorf("glibc-dns-testing: %w", err)
		}
	}
	m.Symlink("/bin/sh", "bash")
	return m.Write(to)
}

func (b *builder) skipper(to string) error {
	m := &image.Image{Names: []string{cluster.IngressImage}, Config: image.Config{Entrypoint: []string{"/skipper"}, Env: []string{"PATH=/"}}}
	m.Copy("/skipper", filepath.Join(b.bin, "skipper"), 0o755)
	return m.Write(to)
}

func (b *builder) coredns(to string) error {
	m := &image.Image{Names: []string{cluster.CoreDNSImage}, Config: image.Config{Entrypoint: []string{"/coredns"}, Env: []string{"PATH=/"}}}
	m.Copy("/coredns", filepath.Join(b.bin, "coredns"), 0o755)
	return m.Write(to)
}
