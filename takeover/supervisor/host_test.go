package supervisor

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/containernetworking/cni/libcni"
	"k8s.io/client-go/rest"

	"github.com/causeway-net/causeway/cni-plugin/install"
	"github.com/causeway-net/causeway/cni-plugin/server"
	"github.com/causeway-net/causeway/cni-plugin/veth"
	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/internal/match/selector"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/rundir"
	"github.com/causeway-net/causeway/ipam"
	"github.com/causeway-net/causeway/ipam/ipamtest"
	"github.com/causeway-net/causeway/test/sandbox"
)

func TestMain(m *testing.M) {
	sandbox.Main(m, sandbox.Node("github.com/causeway-net/causeway/cmd/causeway-cni", "github.com/containernetworking/plugins/plugins/ipam/host-local"))
}

const calicoConflist = `{"name": "calico.net", "cniVersion": "1.0.0", "plugins": [{
	"type": "calico", "log_level": "info", "datastore_type": "kubernetes", "nodename": "n1", "mtu": 1450,
	"ipam": {"type": "calico-ipam", "assign_ipv6": "true"}, "kubernetes": {"kubeconfig": "/etc/cni/net.d/calico-kubeconfig"}}%s]}`

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func read(t *testing.T, path string) []byte {
	t.Helper()
	data, err := os.ReadFile(path)
	must(t, err)
	return data
}

func names(t *testing.T, dir string) (out []string) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	must(t, err)
	for _, e := range entries {
		out = append(out, e.Name())
	}
	return out
}

// testHost has Calico's CNI files and no API server. Calico's plugin is sleep(1), so that it can run.
func testHost(t *testing.T, chain string) (*host, record) {
	log := slog.New(slog.DiscardHandler)
	must(t, os.MkdirAll("/run/causeway", 0o700)) // the default, because Calico's configuration names no socket
	run, err := rundir.Lock("/run/causeway", log)
	must(t, err)
	t.Cleanup(func() { run.Close(); os.RemoveAll("/run/causeway") })
	h := newHost(Config{
		Log: log, Node: "n1", API: &rest.Config{Host: "http://127.0.0.1:1"}, RunDir: run, ProcSys: "/proc/sys",
		StateDir: t.TempDir(), ConfDir: t.TempDir(), BinDir: t.TempDir(),
	}, nil, nil)
	sleep, err := exec.LookPath("sleep")
	must(t, err)
	for name, source := range map[string]string{"calico": sleep, "calico-ipam": sleep, install.Plugin: filepath.Join(sandbox.Bin(), install.Plugin)} {
		must(t, os.WriteFile(filepath.Join(h.BinDir, name), read(t, source), 0o755))
	}
	must(t, os.WriteFile(filepath.Join(h.ConfDir, "10-calico.conflist"), fmt.Appendf(nil, calicoConflist, chain), 0o644))
	must(t, os.WriteFile(filepath.Join(h.ConfDir, "calico-kubeconfig"), nil, 0o600))
	h.snap.Store(testSnapshot())
	return h, record{Since: time.Now(), State: &takeover.State{Stage: takeover.Open, Calico: testCalico}}
}

// twice performs a step as an agent does that crashes after it.
func twice(t *testing.T, h *host, s step, r record) {
	t.Helper()
	for range 2 {
		must(t, h.perform(t.Context(), s, r, view{}))
	}
}

// calicoPod wires the pod ns/NAME as Calico's plugin does. It returns the runtime's arguments.
func calicoPod(t *testing.T, name, v4, v6 string) *libcni.RuntimeConf {
	ns, link := filepath.Base(sandbox.Pod(t)), veth.PodHostName("ns", name)
	sandbox.Run(t, "sh", "-ec", fmt.Sprintf(`
ip link add %[1]s address ee:ee:ee:ee:ee:ee mtu 1450 type veth peer eth0 mtu 1450 netns %[2]s
echo 0 >/proc/sys/net/ipv6/conf/%[1]s/accept_dad
ip link set %[1]s up
ip -n %[2]s link set eth0 up
ip -n %[2]s addr add %[3]s/32 dev eth0
ip -n %[2]s addr add %[4]s/128 dev eth0 nodad
ip -n %[2]s route add 169.254.1.1 dev eth0
ip -n %[2]s route add default via 169.254.1.1
ip route add %[3]s dev %[1]s
ip route add %[4]s dev %[1]s`, link, ns, v4, v6))
	return runtimeOf(name, ns)
}

func runtimeOf(name, ns string) *libcni.RuntimeConf {
	return &libcni.RuntimeConf{ContainerID: "c-" + name, NetNS: filepath.Join("/run/netns", filepath.Base(ns)), IfName: "eth0", Args: [][2]string{{"K8S_POD_NAMESPACE", "ns"}, {"K8S_POD_NAME", name}}}
}

type noDataplane struct{}

func (noDataplane) Attach(context.Context, model.Endpoint) error { return nil }
func (noDataplane) Detach(context.Context, model.Endpoint) error { return nil }
func (noDataplane) Check(context.Context, model.Endpoint) error  { return nil }

// calicoBlocks returns a store with the allocations.
func calicoBlocks(t *testing.T, allocations []allocation) *ipamtest.Store {
	store, blocks := ipamtest.NewStore(), map[netip.Prefix]*ipam.Block{}
	for _, a := range allocations {
		if blocks[a.Block] == nil {
			blocks[a.Block] = ipam.NewBlock(a.Block, "n1", time.Time{})
		}
		b := blocks[a.Block]
		i := b.Ordinal(a.Addr)
		b.Slots[i] = ipam.Slot{Handle: a.Handle, Attrs: map[string]string{ipam.AttrNode: "n1", ipam.AttrNamespace: a.Namespace, ipam.AttrPod: a.Pod}}
		b.Unallocated = slices.DeleteFunc(b.Unallocated, func(n int) bool { return n == i })
	}
	for _, b := range blocks {
		must(t, store.Create(t.Context(), b))
	}
	return store
}

// handles counts the addresses of each handle, and the blocks.
func handles(t *testing.T, store ipam.Store) string {
	blocks, err := ipam.Collect(store.List(t.Context(), ipam.Query{}))
	must(t, err)
	count := map[string]int{"blocks": len(blocks)}
	for _, b := range blocks {
		for _, s := range b.Slots {
			if s.Handle != "" {
				count[s.Handle]++
			}
		}
	}
	return fmt.Sprint(count)
}

// TestPodsChangeHands follows pods of both origins through a takeover without the API server, and through a revert.
func TestPodsChangeHands(t *testing.T) {
	h, r := testHost(t, "")
	ctx, cacheDir := t.Context(), t.TempDir()
	runtime := libcni.NewCNIConfigWithCacheDir([]string{h.BinDir}, cacheDir, nil)
	stays, deleted := calicoPod(t, "stays", "10.1.0.1", "fd00:1::1"), calicoPod(t, "deleted", "10.1.0.2", "fd00:1::2")
	tunnel := allocated("10.1.0.4", "", "", "")
	tunnel.Handle = "vxlan-tunnel-addr-n1"
	h.snap.Load().Nodes[0].Tunnels[model.TunnelVXLAN4].Addr = tunnel.Addr
	inv := inventory{Allocations: []allocation{
		allocated("10.1.0.1", "stays", "c-stays", ""), allocated("fd00:1::1", "stays", "c-stays", ""),
		allocated("10.1.0.2", "deleted", "c-deleted", ""), allocated("fd00:1::2", "deleted", "c-deleted", ""),
		allocated("10.1.0.3", "half", "c-half", ""), // Calico's ADD ended before it created the link
		tunnel,
	}, Pods: []pod{{Namespace: "ns", Name: "stays", UID: "uid", Addresses: addrs("10.1.0.1")}}}
	store := calicoBlocks(t, inv.Allocations)

	original := read(t, filepath.Join(h.BinDir, "calico"))
	plugin := exec.Command(filepath.Join(h.BinDir, "calico"), "600")
	plugin.Args[0] = "sleep"
	must(t, plugin.Start())
	t.Cleanup(func() { _ = plugin.Process.Kill() })
	twice(t, h, divertCNI, r)
	if err := h.perform(ctx, waitForPlugins, r, view{}); err == nil {
		t.Error("the takeover does not wait for a running plugin")
	}
	must(t, plugin.Process.Kill())
	_ = plugin.Wait()
	twice(t, h, waitForPlugins, r)

	if err := h.perform(ctx, adoptPods, r, view{}); err == nil {
		t.Error("unknown links were accepted at once")
	}
	saved, err := json.Marshal(inv)
	must(t, err)
	must(t, rundir.Save(h.RunDir.Path(inventoryFile), saved))
	twice(t, h, adoptPods, r)

	// The agent's IPAM and CNI server.
	a, err := ipam.New(ipam.Config{Node: "n1", Log: h.Log, Store: store, JournalDir: h.StateDir})
	must(t, err)
	defer a.Close()
	if ep, _ := a.Endpoint(model.AttachmentKey{ContainerID: "c-stays", IfName: "eth0"}); ep.PodUID != "uid" || ep.MTU != 1450 || !slices.Equal(ep.Addresses, addrs("10.1.0.1", "fd00:1::1")) {
		t.Errorf("the journal has %+v", ep)
	}
	snap := testSnapshot()
	all, err := selector.Parse("all()")
	must(t, err)
	for i := range snap.Pools {
		snap.Pools[i].NodeSelector, snap.Pools[i].AllowedUses = all, []model.Use{model.UseWorkload, model.UseTunnel}
	}
	snap.IPAM = model.IPAMConfig{AutoAllocateBlocks: true, MaxBlocksPerHost: 20}
	a.Set(snap)
	s, err := server.New(server.Config{Log: h.Log, IPAM: a, Dataplane: noDataplane{}, Ready: func() error { return nil }, MTU: func() int { return 1500 }})
	must(t, err)
	serving, stop := context.WithCancel(ctx)
	stopped := make(chan error, 1)
	go func() { stopped <- s.Run(serving) }()

	files, err := libcni.ConfFiles(h.ConfDir, []string{".conflist"})
	must(t, err)
	slices.Sort(files)
	ours, err := libcni.ConfListFromFile(files[0])
	must(t, err)
	calicos, err := libcni.ConfListFromFile(files[1])
	must(t, err)
	created := runtimeOf("created", sandbox.Pod(t))
	_, err = runtime.AddNetworkList(ctx, ours, created)
	must(t, err)
	if link := sandbox.Run(t, "ip", "link", "show", veth.PodHostName("ns", "created")); !strings.Contains(link, "mtu 1450") {
		t.Errorf("Calico's MTU is lost: %s", link)
	}
	if warnings := s.Faults().Messages(); warnings != nil {
		t.Errorf("the derived configuration causes warnings: %q", warnings)
	}
	// CRI-O sends CHECK and DEL with the configuration and the result of Calico's ADD.
	check, err := libcni.InjectConf(calicos.Plugins[0], map[string]any{"name": calicos.Name, "cniVersion": "1.0.0", "prevResult": map[string]any{
		"cniVersion": "1.0.0", "interfaces": []any{map[string]any{"name": veth.PodHostName("ns", "stays")}},
		"ips": []any{map[string]any{"address": "10.1.0.1/32"}, map[string]any{"address": "fd00:1::1/128"}},
	}})
	must(t, err)
	cmd := exec.Command(filepath.Join(h.BinDir, "calico"))
	cmd.Stdin, cmd.Env = bytes.NewReader(check.Bytes), []string{"CNI_COMMAND=CHECK", "CNI_CONTAINERID=c-stays", "CNI_IFNAME=eth0", "CNI_NETNS=" + stays.NetNS, "CNI_ARGS=K8S_POD_NAMESPACE=ns;K8S_POD_NAME=stays"}
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("CHECK of an adopted pod: %v: %s", err, out)
	}
	must(t, runtime.DelNetworkList(ctx, calicos, deleted))
	must(t, runtime.DelNetworkList(ctx, ours, runtimeOf("half", sandbox.Pod(t))))
	if _, err := net.InterfaceByName(veth.PodHostName("ns", "deleted")); err == nil {
		t.Error("DEL left the link of an adopted pod")
	}

	stop()
	must(t, <-stopped)
	for range 2 {
		must(t, a.HandBack(ctx))
	}
	if got, want := handles(t, store), "map[blocks:2 calico.net.c-created:2 calico.net.c-stays:2 vxlan-tunnel-addr-n1:1]"; got != want {
		t.Errorf("after the hand-back the blocks have %s, want %s", got, want)
	}
	twice(t, h, restoreCNI, r)
	if owners, err := veth.Owners("/proc/sys"); err != nil || len(owners) > 0 {
		t.Errorf("links with an alias: %v, %v", owners, err)
	}
	if !bytes.Equal(read(t, filepath.Join(h.BinDir, "calico")), original) || !slices.Equal(names(t, h.ConfDir), []string{"10-calico.conflist", "calico-kubeconfig"}) {
		t.Errorf("Calico's files were not restored: %v, %v", names(t, h.BinDir), names(t, h.ConfDir))
	}

	// Calico's installer replaces its plugin. The DEL of our pod, with our configuration, must reach it.
	request := filepath.Join(cacheDir, "request")
	must(t, os.WriteFile(filepath.Join(h.BinDir, "calico"), []byte("#!/bin/sh\n{ echo $CNI_COMMAND $CNI_CONTAINERID; cat; } >"+request+"\n"), 0o755))
	must(t, runtime.DelNetworkList(ctx, ours, created))
	for _, want := range []string{"DEL c-created", `"name":"calico.net"`, "calico-kubeconfig", `"type":"calico"`} {
		if got := string(read(t, request)); !strings.Contains(got, want) {
			t.Errorf("the request to Calico's plugin lacks %s: %s", want, got)
		}
	}
}

func TestRestoreKeepsNewerPlugin(t *testing.T) {
	h, r := testHost(t, "")
	twice(t, h, divertCNI, r)
	path := filepath.Join(h.BinDir, "calico")
	must(t, os.WriteFile(path+".tmp", []byte("newer"), 0o755))
	must(t, os.Rename(path+".tmp", path))
	twice(t, h, restoreCNI, r)
	if got := string(read(t, path)); got != "newer" {
		t.Errorf("the plugin of Calico's installer was replaced by %d bytes", len(got))
	}
}

func TestInstallKeepsCalicosPlugins(t *testing.T) {
	source, bin := t.TempDir(), t.TempDir()
	for _, name := range install.Programs {
		must(t, os.WriteFile(filepath.Join(source, name), []byte("ours"), 0o755))
	}
	must(t, os.WriteFile(filepath.Join(bin, "portmap"), []byte("Calico's"), 0o755))
	_, err := install.PlaceBesideCalico(t.Context(), source, bin)
	must(t, err)
	if got := string(read(t, filepath.Join(bin, "portmap"))); got != "Calico's" || len(names(t, bin)) != len(install.Programs) {
		t.Errorf("portmap is %q; files: %v", got, names(t, bin))
	}
}

func TestAfterFinish(t *testing.T) {
	const standard = `, {"type": "portmap", "snat": true, "capabilities": {"portMappings": true}}`
	for name, c := range map[string]struct{ network, chain, want string }{
		"defaults":     {install.Network, standard, install.File},
		"service mesh": {install.Network, standard + `, {"type": "istio-cni"}`, "10-calico.conflist"},
		"network name": {"calico.net", standard, install.TakeoverFile},
	} {
		t.Run(name, func(t *testing.T) {
			h, r := testHost(t, c.chain)
			path := filepath.Join(h.ConfDir, "10-calico.conflist")
			must(t, os.WriteFile(path, bytes.ReplaceAll(read(t, path), []byte("calico.net"), []byte(c.network)), 0o644))
			twice(t, h, divertCNI, r)
			r.Step = taken
			must(t, r.save(h.StateDir))
			cni := install.Calico{ConfDir: h.ConfDir}
			if Conclude(h.Log, h.StateDir, cni) == nil || AllowCleanup(h.StateDir) == nil {
				t.Error("an agent without --takeover, or --cleanup, runs during an open takeover")
			}
			r.Step, r.State.Stage = finished, takeover.Finished
			twice(t, h, finish, r)
			must(t, r.save(h.StateDir))
			for range 2 {
				must(t, Conclude(h.Log, h.StateDir, cni))
			}
			files, err := libcni.ConfFiles(h.ConfDir, []string{".conf", ".conflist", ".json"})
			must(t, err)
			if len(files) != 1 || filepath.Base(files[0]) != c.want || slices.Contains(names(t, h.ConfDir), "calico-kubeconfig") || len(names(t, h.StateDir)) > 0 {
				t.Fatalf("files: %v, %v; want the configuration %s", names(t, h.ConfDir), names(t, h.StateDir), c.want)
			}
			if text := string(read(t, files[0])); !strings.Contains(text, c.network) || !strings.Contains(text, "portMappings") {
				t.Errorf("the network name or the host ports are lost: %s", text)
			}
			if !bytes.Equal(read(t, filepath.Join(h.BinDir, "calico")), read(t, filepath.Join(h.BinDir, install.Plugin))) {
				t.Error("a DEL with Calico's cached configuration does not reach Causeway's plugin")
			}
		})
	}
}

func TestSockets(t *testing.T) {
	h, _ := testHost(t, "")
	for _, address := range []string{"127.0.0.1", "::1"} {
		if felix, bgp, err := h.listening(testCalico); felix || bgp || err != nil {
			t.Errorf("without listeners: %v, %v, %v", felix, bgp, err)
		}
		health, err := net.Listen("tcp", net.JoinHostPort(address, "9099"))
		must(t, err)
		bird, err := net.Listen("tcp", net.JoinHostPort(address, "179"))
		must(t, err)
		session, err := net.Dial("tcp", bird.Addr().String())
		must(t, err)
		if felix, bgp, err := h.listening(testCalico); !felix || !bgp || err != nil {
			t.Errorf("on %s: %v, %v, %v", address, felix, bgp, err)
		}
		if _, bgp, _ := h.listening(takeover.Calico{NoBGP: true}); bgp {
			t.Error("the host's own BGP daemon counts as Calico's")
		}
		if peers := h.sessions(testCalico); !slices.Contains(peers, netip.MustParseAddr(address)) {
			t.Errorf("sessions on %s: %v", address, peers)
		}
		session.Close()
		health.Close()
		bird.Close()
	}
}
