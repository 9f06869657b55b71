// Package outside_test tests the Debian package and the binaries of `go install` without access to the checkout.
package outside_test

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/topology/operator"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

func TestMain(m *testing.M) {
	lab.Reexec()
	os.Exit(m.Run())
}

// topology has the host1 of docs/guides/standalone.md and its ToR.
const topology = `name: outside
topology:
  nodes:
    tor:
      kind: linux
      image: frr
      binds: ["daemons:/etc/frr/daemons", "tor.conf:/etc/frr/frr.conf", "vtysh.conf:/etc/frr/vtysh.conf"]
    host1:
      kind: linux
      image: debian
      binds: ["causeway.deb:/opt/causeway.deb", "cnitool:/opt/cnitool"]
      exec: ["ip address add 192.0.2.11/24 dev eth1"]
  links:
    - endpoints: ["tor:eth1", "host1:eth1"]
`

const tor = `frr defaults datacenter
hostname tor
interface eth1
 ip address 192.0.2.1/24
router bgp 65001
 no bgp ebgp-requires-policy
 neighbor 192.0.2.11 remote-as 65011
 neighbor 192.0.2.11 timers connect 1
exit
`

func root(t *testing.T) string {
	t.Helper()
	dir, err := filepath.Abs("../../..")
	must(t, err)
	return dir
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// run runs a command in dir and returns its output.
func run(t *testing.T, dir string, env []string, args ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 8*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), env...)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return strings.TrimSpace(string(out))
}

// host1 is a lab node with the Debian package at /opt/causeway.deb.
type host1 struct {
	*lab.Node
	t        *testing.T
	checkout string
}

func newHost(t *testing.T) host1 {
	t.Helper()
	checkout, dir := root(t), t.TempDir()
	output := strings.Split(run(t, checkout, []string{"VERSION=v0.0.1"}, "deploy/scripts/package", "bin", "deb"), "\n")
	deb := filepath.Join(checkout, output[len(output)-1])
	t.Cleanup(func() { os.Remove(deb) })
	run(t, dir, nil, "cp", deb, "causeway.deb")
	run(t, dir, nil, "cp", filepath.Join(checkout, "bin/cnitool"), ".")
	for _, name := range []string{"daemons", "vtysh.conf"} {
		run(t, dir, nil, "cp", filepath.Join(checkout, "deploy/containerlab/two-racks", name), ".")
	}
	must(t, os.WriteFile(filepath.Join(dir, "tor.conf"), []byte(tor), 0o644))
	file := filepath.Join(dir, "outside.clab.yml")
	must(t, os.WriteFile(file, []byte(topology), 0o644))
	spec, err := lab.Load(file)
	must(t, err)
	l, err := lab.Up(t.Context(), spec, lab.Options{Name: scenario.LabName("outside"), Ephemeral: true, BinDir: filepath.Join(checkout, "bin")})
	must(t, err)
	t.Cleanup(func() { must(t, l.Down(context.Background())) })
	h := host1{l.Node("host1"), t, checkout}
	// Make /usr a private overlay, and hide the checkout.
	h.in("mkdir", "-p", "/run/usr/new", "/run/usr/work")
	h.in("mount", "-t", "overlay", "overlay", "-o", "lowerdir=/usr,upperdir=/run/usr/new,workdir=/run/usr/work", "/usr")
	h.in("mount", "-t", "tmpfs", "none", checkout)
	return h
}

// in runs a command on the host.
func (h host1) in(args ...string) string {
	h.t.Helper()
	ctx, cancel := context.WithTimeout(h.t.Context(), time.Minute)
	defer cancel()
	out, err := h.Exec(ctx, args...)
	must(h.t, err)
	return out
}

func (h host1) write(path, text string) {
	h.t.Helper()
	must(h.t, os.MkdirAll(filepath.Dir(h.Path(path)), 0o755))
	must(h.t, os.WriteFile(h.Path(path), []byte(text), 0o600))
}

// agent runs the ExecStart command of the installed systemd unit, and returns a function that stops it.
func (h host1) agent() (stop func()) {
	t := h.t
	t.Helper()
	unit := h.in("cat", "/usr/lib/systemd/system/causeway.service")
	start := regexp.MustCompile(`(?m)^ExecStart=(.*)$`).FindStringSubmatch(unit)
	if start == nil {
		t.Fatalf("the unit starts nothing:\n%s", unit)
	}
	agent := h.Command(context.Background(), strings.Fields(start[1])...)
	log, err := os.Create(filepath.Join(t.TempDir(), "agent.log"))
	must(t, err)
	agent.Stdout, agent.Stderr = log, log
	must(t, agent.Start())
	stop = sync.OnceFunc(func() {
		_ = agent.Process.Signal(os.Interrupt)
		_ = agent.Wait()
	})
	t.Cleanup(func() {
		stop()
		if text, _ := os.ReadFile(log.Name()); t.Failed() {
			t.Logf("the agent:\n%s", text)
		}
	})
	return stop
}

// attaches attaches a container with the installed CNI plugin and checks that it reaches the ToR.
func (h host1) attaches() {
	t := h.t
	t.Helper()
	operator.Await(t, time.Minute, h.Node, "ready", func(st status.Status) error {
		if !st.Ready {
			return errors.New(st.NotReady)
		}
		return nil
	})
	cni := func(command string) {
		h.in("env", "NETCONFPATH=/etc/cni/net.d", "CNI_PATH=/opt/cni/bin", "/opt/cnitool", command, "causeway", "/run/netns/web")
	}
	h.in("ip", "netns", "add", "web")
	cni("add")
	scenario.Eventually(t, time.Minute, "the ToR answers", func() error {
		_, err := h.Exec(t.Context(), "ip", "netns", "exec", "web", "ping", "-c1", "-W1", "192.0.2.1")
		return err
	})
	cni("del")
	h.in("ip", "netns", "del", "web")
}

// example returns the example manifest of docs/guides/standalone.md.
func example(t *testing.T, checkout string) string {
	t.Helper()
	manual, err := os.ReadFile(filepath.Join(checkout, "docs/guides/standalone.md"))
	must(t, err)
	_, text, ok := strings.Cut(string(manual), "    # /etc/causeway/manifests/host1.yaml")
	text, _, more := strings.Cut(text, "\n\n")
	_, text, _ = strings.Cut(text, "\n")
	if !ok || !more {
		t.Fatal("docs/guides/standalone.md has no example any more")
	}
	return text
}

// byHand is the CNI configuration that operators wrote by following the docs of the first release.
const byHand = `{
  "cniVersion": "1.0.0",
  "name": "causeway",
  "plugins": [{"type": "causeway-cni", "capabilities": {"ips": true, "mac": true}}]
}
`

// TestDebianPackage_Slow installs the package and applies the example of docs/guides/standalone.md. A container must then reach the
// ToR. Existing configuration files must be kept, and a reinstallation after a purge must work.
func TestDebianPackage_Slow(t *testing.T) {
	h := newHost(t)
	const conflist, env = "/etc/cni/net.d/10-causeway.conflist", "/etc/causeway/agent.env"
	h.write(conflist, byHand)
	h.write(env, "CAUSEWAY_LOG_LEVEL=debug\n")
	h.in("dpkg", "--install", "/opt/causeway.deb")
	if got := h.in("cat", conflist, env); strings.TrimSpace(got) != strings.TrimSpace(byHand+"CAUSEWAY_LOG_LEVEL=debug") {
		t.Errorf("settings that were written by hand are\n%s", got)
	}
	if out := h.in("causeway", "--version"); !strings.Contains(out, "v0.0.1") {
		t.Errorf("version %q", out)
	}
	for _, path := range []string{"man/man8/causeway-agent.8.gz", "bash-completion/completions/causewayctl"} {
		h.in("test", "-s", "/usr/share/"+path)
	}
	stop := h.agent()
	h.write("/etc/causeway/manifests/host1.yaml", example(t, h.checkout)) // keeps the indentation, as a copy from the page would
	h.attaches()
	stop()
	h.in("dpkg", "--purge", "causeway")
	h.in("dpkg", "--install", "/opt/causeway.deb")
	h.agent()
	h.attaches()
}

// TestGoInstall_Slow checks that a causeway-lab from `go install` reports its version and contains the topologies.
func TestGoInstall_Slow(t *testing.T) {
	checkout, dir := root(t), t.TempDir()
	repository, bin := filepath.Join(dir, "repository"), filepath.Join(dir, "bin")
	must(t, os.Mkdir(repository, 0o755))
	run(t, checkout, nil, "sh", "-c", `git ls-files -z | tar --null --files-from=- --create | tar --extract --directory="$0"`, repository)
	run(t, repository, nil, "git", "init", "--quiet")
	run(t, repository, nil, "git", "add", "--all")
	run(t, repository, nil, "git", "-c", "user.name=test", "-c", "user.email=test@localhost", "commit", "--quiet", "--message=test")
	run(t, repository, nil, "git", "tag", "v0.0.1")
	const module = "github.com/causeway-net/causeway"
	// Use an empty module cache, because the machine's may have a different v0.0.1 from an earlier run. The machine's
	// cache serves as the proxy for the dependencies.
	known, proxy := run(t, dir, nil, "go", "env", "GOMODCACHE"), run(t, dir, nil, "go", "env", "GOPROXY")
	run(t, dir, []string{
		"GOMODCACHE=" + filepath.Join(dir, "modules"), "GOFLAGS=-modcacherw " + os.Getenv("GOFLAGS"),
		"GOPROXY=file://" + known + "/cache/download," + proxy, "GOSUMDB=off",
		"GOBIN=" + bin, "CGO_ENABLED=0", "GOPRIVATE=" + module, "GIT_CONFIG_COUNT=1",
		"GIT_CONFIG_KEY_0=url.file://" + repository + ".insteadOf", "GIT_CONFIG_VALUE_0=https://" + module,
	}, "go", "install", "-trimpath", module+"/cmd/causeway-lab@v0.0.1")
	if out := run(t, dir, nil, filepath.Join(bin, "causeway-lab"), "--version"); !strings.Contains(out, "v0.0.1") {
		t.Errorf("version %q", out)
	}
	run(t, dir, nil, filepath.Join(bin, "causeway-lab"), "examples", "here")
	files, err := filepath.Glob(filepath.Join(dir, "here/*/*.clab.yml"))
	must(t, err)
	if len(files) == 0 {
		t.Error("no topologies")
	}
}
