package machines

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/lab/kubevirt"
	"github.com/causeway-net/causeway/test/lab/traffic"
	"github.com/causeway-net/causeway/test/sandbox"
	"github.com/causeway-net/causeway/test/topology/machines/wire"
	"github.com/causeway-net/causeway/test/vm"
)

// realQEMU migrates a Linux guest between the racks. It does not wait for the agents before a switch.
func realQEMU(t *testing.T) {
	i := slices.IndexFunc(variants, func(v variant) bool { return v.name == *qemuFabric })
	if i < 0 || *migrations < 1 {
		t.Fatal("-fabric needs the name of a fabric in README.md, and -migrations a positive number")
	}
	t.Logf("fabric: %s; KubeVirt's CRDs: %s", *qemuFabric, cmp.Or(os.Getenv(kubevirt.CRDsVar), "stand-ins"))
	q := &qemu{dir: t.TempDir(), hub: newHub(t), processes: map[*kubevirt.Binding]*process{}}
	m := up(t, variants[i]).start(t, q, nil)
	for i, network := range networks {
		m.open(t, path{peer: peer{Space: q.hub}, network: network, to: netip.AddrPortFrom(guestOnHub[i%2], wire.EchoPort)}, *interval)
	}
	var pauses []time.Duration
	for i := range *migrations {
		g := m.begin(t, []string{"n3", "n2", "n3", "n1"}[i%4])
		g.advance(t, kubevirt.Running)
		pauses = append(pauses, g.measure(t))
		t.Logf("migration %d, %s: QEMU paused for %s", i+1, g, pauses[i])
	}
	t.Logf("%d connections survived %d migrations; none of %d forbidden probes passed", len(m.flows), *migrations, m.probes)
	t.Logf("QEMU's pause, median/maximum in ms: %s", medianAndMax(pauses))
	t.Log(m.figures)
	t.Logf("the same, less the reference's interruption in that migration:\n%s", m.figures.less(reference).table())
}

// reference is a client that reaches the guest's second link without Causeway. Its interruptions are QEMU's own: an
// emulated guest is slow after a migration, because the target translates all code again.
const reference = "reference"

var guestOnHub = pairOf("198.18.0.2", "2001:db8:18::2")

// hub is the namespace of the reference client and of QEMU. Its bridge learns the new port from the RARP.
type hub struct{ traffic.Netns }

func (hub) String() string { return reference }

func newHub(t *testing.T) hub {
	h := hub{traffic.Netns(sandbox.NetNS(t))}
	h.shell(t, `ip link add hub address 02:00:00:00:00:01 up type bridge mcast_snooping 0
ip address add 198.18.0.1/24 dev hub
ip address add 2001:db8:18::1/64 dev hub nodad`)
	return h
}

func (h hub) shell(t *testing.T, script string) { sandbox.In(t, string(h.Netns), "sh", "-ec", script) }

// guestMemory is 160 MiB and two pages. If the size is a multiple of 64 pages, QEMU 7.2 clears its dirty bitmap without
// a reset of the emulated TLB. A migration can then lose the guest's writes, and its kernel panics.
const guestMemory = "163848k"

// qemu is the hypervisor with a process for each pod. The memory travels through a Unix socket.
type qemu struct {
	dir       string
	args      []string
	hub       hub
	started   int
	processes map[*kubevirt.Binding]*process
}

// process is a QEMU with its monitor.
type process struct {
	cmd      *exec.Cmd
	monitor  net.Conn
	messages *json.Decoder
	events   map[string]time.Time
}

func (q *qemu) boot(t *testing.T, in *kubevirt.Binding) {
	programs := map[string][]byte{"init": render(t, "init", in)}
	for _, path := range []string{"/bin/busybox", filepath.Join(sandbox.Bin(), "guest")} {
		content, err := os.ReadFile(path)
		must(t, err)
		programs[filepath.Base(path)] = content
	}
	args, err := vm.Standalone(t.Context(), q.dir, programs, "virtio_pci", "virtio_net")
	must(t, err)
	console := filepath.Join(q.dir, "console")
	q.args = append(args, "-m", guestMemory,
		"-chardev", "file,id=console,append=on,path="+console, "-serial", "chardev:console",
		"-netdev", "tap,id=tap,fd=3", "-device", "virtio-net-pci,netdev=tap,romfile=,mac="+in.MAC.String())
	t.Cleanup(func() {
		if text, err := os.ReadFile(console); err == nil && t.Failed() {
			t.Logf("the guest's console:\n%s", text)
		}
	})
	must(t, in.ServeDHCP(t.Context()))
	q.start(t, in)
}

func (q *qemu) uri() string { return "unix:" + filepath.Join(q.dir, "memory") }

func (q *qemu) plug(t *testing.T, target *kubevirt.Binding) { q.start(t, target, "-incoming", q.uri()) }

func (q *qemu) start(t *testing.T, in *kubevirt.Binding, args ...string) {
	tap, err := in.OpenTap(t.Context())
	must(t, err)
	defer tap.Close()
	socket := filepath.Join(t.TempDir(), "qmp")
	p := &process{events: map[string]time.Time{}}
	q.started++
	port := fmt.Sprint("port", q.started)
	args = append(args, "-netdev", "tap,id=hub,script=no,downscript=no,ifname="+port, "-device", "virtio-net-pci,netdev=hub,romfile=")
	p.cmd = exec.Command("qemu-system-x86_64", slices.Concat(q.args, args, []string{"-qmp", "unix:" + socket + ",server=on,wait=off"})...)
	p.cmd.ExtraFiles = []*os.File{tap}
	p.cmd.Stderr = os.Stderr
	p.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	runtime.LockOSThread() // QEMU ends with this thread, and so with the test
	must(t, q.hub.Do(p.cmd.Start))
	eventually(t, "QEMU starts", func() (err error) {
		p.monitor, err = net.Dial("unix", socket)
		return err
	})
	q.processes[in] = p
	p.messages = json.NewDecoder(p.monitor)
	p.execute(t, "qmp_capabilities", "{}")
	q.hub.shell(t, fmt.Sprintf("ip link set %s master hub up", port))
}

func (q *qemu) move(t *testing.T, g *migration) time.Duration {
	source, target := q.processes[g.from], q.processes[g.to]
	source.execute(t, "migrate", fmt.Sprintf(`{"uri": %q}`, q.uri()))
	return target.await(t, "RESUME").Sub(source.await(t, "STOP"))
}

func (q *qemu) unplug(from *kubevirt.Binding) {
	p := q.processes[from]
	kill(p.cmd)
	p.monitor.Close()
	delete(q.processes, from)
}

func (q *qemu) halt() {
	for binding := range q.processes {
		q.unplug(binding)
	}
}

func (p *process) execute(t *testing.T, command, arguments string) {
	_, err := fmt.Fprintf(p.monitor, `{"execute": %q, "arguments": %s}`, command, arguments)
	must(t, err)
	for !p.read(t) {
	}
}

// await returns the time of an event.
func (p *process) await(t *testing.T, event string) time.Time {
	for p.events[event].IsZero() {
		p.read(t)
	}
	return p.events[event]
}

// read reads a message of the monitor, and reports whether it is the result of a command.
func (p *process) read(t *testing.T) bool {
	var message struct {
		Return, Error json.RawMessage
		Event         string
		Timestamp     struct{ Seconds, Microseconds int64 }
	}
	must(t, p.monitor.SetReadDeadline(time.Now().Add(lab.Slow(5*time.Minute))))
	must(t, p.messages.Decode(&message))
	if message.Error != nil {
		t.Fatalf("QEMU: %s", message.Error)
	}
	p.events[message.Event] = time.Unix(message.Timestamp.Seconds, 1000*message.Timestamp.Microseconds)
	return message.Return != nil
}
