// Package gobgpcli starts the stock gobgp CLI with the speaker's Unix socket as its default target.
//
// The CLI reads its target only from flags, and defaults to 127.0.0.1:50051. A listener there would be open to every
// user of the host and to every pod in the host's network.
package gobgpcli

import (
	"cmp"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// bundled is the path of the CLI that matches the speaker's version, relative to the directory of this binary.
const bundled = "../libexec/causeway/gobgp"

// Exec replaces this process with the stock CLI, and returns only on failure.
//
// If args select a target, or the speaker's socket accepts no connection, args are unchanged and the host's own gobgp is
// preferred: it matches the version of the host's gobgpd.
func Exec(args []string) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	cli := filepath.Join(filepath.Dir(self), bundled)
	socket := filepath.Join(cmp.Or(os.Getenv("CAUSEWAY_RUN_DIR"), "/run/causeway"), "gobgp.sock")
	switch {
	case selectsTarget(args) || !accepts(socket):
		cli = cmp.Or(nextInPath(self), cli)
	case len(args) > 0 && args[0] == "--version": // valid only as the first argument
	default:
		args = append([]string{"--target=unix://" + socket}, args...)
	}
	return fmt.Errorf("run %s: %w", cli, syscall.Exec(cli, append([]string{"gobgp"}, args...), os.Environ()))
}

// selectsTarget reports whether args contain --target, or a flag for a TCP connection, which --target would override.
func selectsTarget(args []string) bool {
	for _, arg := range args {
		switch name, _, _ := strings.Cut(arg, "="); {
		case arg == "--":
			return false
		case name == "--target", name == "--host", name == "--port", name == "--tls":
			return true
		case strings.HasPrefix(arg, "-"):
			// Short flags without a value can precede another one, as in -ju. After any other letter comes its value.
			if rest := strings.TrimLeft(arg[1:], "cdhjq"); strings.HasPrefix(rest, "u") || strings.HasPrefix(rest, "p") {
				return true
			}
		}
	}
	return false
}

// accepts reports whether this user can connect to socket. The file outlives a stopped agent.
func accepts(socket string) bool {
	conn, err := net.DialTimeout("unix", socket, time.Second)
	if err != nil {
		return false
	}
	conn.Close()
	return true
}

// nextInPath returns the first gobgp in PATH that is not self or another installation of it, or "".
func nextInPath(self string) string {
	for _, dir := range filepath.SplitList(os.Getenv("PATH")) {
		if !filepath.IsAbs(dir) {
			continue
		}
		path, err := exec.LookPath(filepath.Join(dir, "gobgp"))
		if err != nil {
			continue
		}
		if target, err := filepath.EvalSymlinks(path); err == nil && target != self && filepath.Base(target) != filepath.Base(self) {
			return path
		}
	}
	return ""
}
