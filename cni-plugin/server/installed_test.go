package server

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/containernetworking/cni/libcni"

	"github.com/causeway-net/causeway/cni-plugin/install"
	"github.com/causeway-net/causeway/cni-plugin/wire"
	"github.com/causeway-net/causeway/test/sandbox"
)

// installedRig has both forms of the installed list. It logs each execution of the real portmap and bandwidth.
type installedRig struct {
	*rig
	server              *Server
	bin                 string
	collapsed, expanded *libcni.NetworkConfigList
}

func newInstalledRig(t *testing.T) *installedRig {
	r := &installedRig{rig: newRig(t), bin: t.TempDir()}
	r.server, r.cni.Path = r.start(), []string{r.bin}
	for _, name := range []string{wire.Plugin, wire.ChainPlugin} {
		r.must(os.Symlink(filepath.Join(sandbox.Bin(), wire.Plugin), filepath.Join(r.bin, name)))
	}
	for _, p := range wire.Chained {
		r.wrap(p, "")
	}
	var err error
	r.expanded, err = libcni.NetworkConfFromBytes(install.Content(r.socket))
	r.must(err)
	r.collapsed, err = libcni.NetworkConfFromBytes(install.Collapse(install.Content(r.socket)))
	r.must(err)
	return r
}

func (r *installedRig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

// wrap installs a plugin that first runs a shell command.
func (r *installedRig) wrap(p wire.Standard, command string) {
	script := fmt.Sprintf("#!/bin/sh\necho $CNI_COMMAND:%s >>%q/log\n%s\nexec %q/%[1]s\n", p.Type, r.bin, command, sandbox.Bin())
	r.must(os.WriteFile(filepath.Join(r.bin, p.Type), []byte(script), 0o755))
}

func (r *installedRig) executed(want string) {
	r.t.Helper()
	log, err := os.ReadFile(filepath.Join(r.bin, "log"))
	if got := strings.Join(strings.Fields(string(log)), " "); got != want {
		r.t.Errorf("executed %q (%v), want %q", got, err, want)
	}
}

func (r *installedRig) nothingLeft() {
	r.t.Helper()
	if out := sandbox.Run(r.t, "sh", "-c", "nft -s list ruleset; iptables-save; ip6tables-save; ip link"); strings.Contains(out, "port 18080") || strings.Contains(out, "bwp") {
		r.t.Errorf("a host port or an ifb device is left:\n%s", out)
	}
	r.clean()
}

// limitedPod has a host port, and limits with a burst in bits.
func limitedPod(t *testing.T, burst int64) *libcni.RuntimeConf {
	rt := runtime("c1", sandbox.Pod(t))
	rt.CapabilityArgs = map[string]any{ // containerd capitalises these keys
		"portMappings": []map[string]any{{"HostPort": 18080, "ContainerPort": 80, "Protocol": "tcp"}},
		"bandwidth":    map[string]any{"IngressRate": 8_000_000, "IngressBurst": burst, "EgressRate": 8_000_000, "EgressBurst": burst},
	}
	return rt
}

func TestInstalledPlainPod(t *testing.T) {
	for _, arguments := range []map[string]any{nil, {"portMappings": []any{}, "bandwidth": nil}} {
		r, rt := newInstalledRig(t), runtime("c1", sandbox.Pod(t))
		rt.CapabilityArgs = arguments
		if result := r.add(r.collapsed, rt); len(result.IPs) != 2 || len(r.server.Faults().Messages()) > 0 {
			t.Errorf("result %v, warnings %q", result, r.server.Faults().Messages())
		}
		r.must(r.check(r.collapsed, rt))
		r.del(r.collapsed, rt)
		r.executed("DEL:bandwidth")
		r.nothingLeft()
		r.stop()
	}
}

func TestInstalledPortsAndLimits(t *testing.T) {
	r := newInstalledRig(t)
	testPortsAndLimits(t, r, r.collapsed, r.collapsed)
}

// A pod may be attached with one form of the list, and checked and detached with the other.
func TestInstalledChangeOfForm_Slow(t *testing.T) {
	t.Run("upgrade", func(t *testing.T) {
		r := newInstalledRig(t)
		testPortsAndLimits(t, r, r.expanded, r.collapsed)
	})
	t.Run("rollback", func(t *testing.T) {
		r := newInstalledRig(t)
		testPortsAndLimits(t, r, r.collapsed, r.expanded)
	})
}

func testPortsAndLimits(t *testing.T, r *installedRig, before, after *libcni.NetworkConfigList) {
	rt := limitedPod(t, 800_000)
	if result := r.add(before, rt); len(result.Interfaces) != 3 {
		t.Errorf("want the veth pair and the ifb device in the result: %v", result)
	}
	if out := sandbox.Run(t, "tc", "qdisc"); strings.Count(out, "rate 8Mbit") != 2 {
		t.Errorf("want a limit in each direction:\n%s", out)
	}
	serve(t, rt.NetNS, "80")
	other := runtime("c2", sandbox.Pod(t))
	r.add(r.collapsed, other)
	talk(t, other.NetNS, sandbox.HostIPv6, "18080")
	talk(t, rt.NetNS, sandbox.HostIPv4, "18080") // hairpin
	r.must(r.check(after, rt))
	sandbox.Run(t, "iptables", "-t", "nat", "-F", "CNI-HOSTPORT-DNAT")
	if err := r.check(after, rt); err == nil || !strings.Contains(err.Error(), "dnat") {
		t.Errorf("CHECK without the host port's rule: %v", err)
	}
	r.del(after, rt)
	r.executed("ADD:portmap ADD:bandwidth CHECK:portmap CHECK:bandwidth CHECK:portmap DEL:bandwidth DEL:portmap")
	r.del(after, rt)
	r.del(after, other)
	r.nothingLeft()
}

func TestInstalledDELWithoutRuntimeConfig(t *testing.T) {
	r, rt := newInstalledRig(t), limitedPod(t, 800_000)
	r.add(r.collapsed, rt)
	rt.CapabilityArgs, rt.NetNS = nil, ""
	r.wrap(wire.Portmap, "exit 1")
	if err := r.cni.DelNetworkList(t.Context(), r.collapsed, rt); err == nil || r.ipam.endpoints() == 0 {
		t.Errorf("the address must stay allocated while a host port leads to it; DEL: %v", err)
	}
	r.wrap(wire.Portmap, "")
	r.del(r.collapsed, rt)
	r.nothingLeft()
	if records, err := os.ReadDir(filepath.Join(filepath.Dir(r.socket), "hostports")); err != nil || len(records) > 0 {
		t.Errorf("records of host ports: %v, %v", records, err)
	}
}

func TestInstalledFailedADD(t *testing.T) {
	r, rt := newInstalledRig(t), limitedPod(t, 1<<40)
	fails := func(want string) {
		t.Helper()
		if _, err := r.cni.AddNetworkList(t.Context(), r.collapsed, rt); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("ADD: %v, want %q", err, want)
		}
		r.del(r.collapsed, rt)
		r.nothingLeft()
	}
	fails("plugin bandwidth: burst cannot be more than 4GB")
	r.must(os.Remove(filepath.Join(r.bin, wire.Bandwidth.Type)))
	fails("plugin bandwidth: not found")
}

func TestInstalledHostWithoutIptables(t *testing.T) {
	r, rt := newInstalledRig(t), limitedPod(t, 800_000)
	nft, err := exec.LookPath("nft")
	r.must(err)
	r.must(os.Symlink(nft, filepath.Join(r.bin, "nft")))
	r.wrap(wire.Portmap, "PATH="+r.bin)
	r.add(r.collapsed, rt)
	sandbox.Run(t, "nft", "list", "table", "ip", "cni_hostport")
	serve(t, rt.NetNS, "80")
	talk(t, rt.NetNS, sandbox.HostIPv4, "18080")
	r.must(r.check(r.collapsed, rt))
	r.del(r.collapsed, rt)
	r.nothingLeft()
}

func TestInstalledStatusAndGC(t *testing.T) {
	r := newInstalledRig(t)
	r.must(r.cni.GetStatusNetworkList(t.Context(), r.collapsed))
	r.collapsed.DisableGC = false
	r.must(r.cni.GCNetworkList(t.Context(), r.collapsed, &libcni.GCArgs{}))
	r.executed("STATUS:portmap STATUS:bandwidth GC:portmap GC:bandwidth")
	r.stop()
	os.Remove(wire.ReadyFile(r.socket))
	if err := r.cni.GetStatusNetworkList(t.Context(), r.collapsed); code(err) != wire.CodeNotAvailable {
		t.Errorf("STATUS without an agent: %v", err)
	}
}
