package gobgp

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/bgp"
	"github.com/causeway-net/causeway/bgp/child"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/test/sandbox"
)

// ownASN is the AS number of the nodes under test.
const ownASN = 64512

var labs atomic.Int32

// lab is one node under test, in the namespace of this process, with routers around it. Every
// lab has its own addresses, so that tests can run side by side. See simulate for a lab in simulated time.
type lab struct {
	t      *testing.T
	id     int
	node   *Reconciler
	want   bgp.Speaker
	routes *recorder
	inst   atomic.Pointer[process]
	sim    *simulation // nil in a real lab
	log    *testLog
	links  int
	alone6 bool // loopback6 is locked
	wg     sync.WaitGroup
	stop   context.CancelFunc
}

// process is the current speaker of a lab.
type process struct {
	Instance
	pid    int
	signal func(syscall.Signal) error
}

func newLab(t *testing.T) *lab { return labOf(t, int(labs.Add(1)), nil) }

func labOf(t *testing.T, id int, sim *simulation) *lab {
	l := &lab{t: t, id: id, sim: sim, routes: &recorder{table: map[netip.Prefix][]netip.Addr{}}, log: &testLog{}}
	l.want = bgp.Speaker{ASN: ownASN, RouterID: l.addr(0, 1), ListenPort: 179}
	t.Cleanup(func() {
		l.end()
		if t.Failed() {
			t.Logf("log of the agent and its speaker:\n%s", l.log)
		}
	})
	return l
}

func (l *lab) addr(link, host int) netip.Addr {
	if l.sim != nil {
		return netip.AddrFrom4([4]byte{172, 16, byte(link), byte(host)})
	}
	return netip.AddrFrom4([4]byte{10, byte(100 + l.id), byte(link), byte(host)})
}

// start runs the reconciler with the wanted speaker.
func (l *lab) start(change ...func(*Config)) {
	l.t.Helper()
	l.startPaced(defaultPace, change...)
}

// patientPace waits for all peers after a restart, so that the result does not depend on the speed of real routers.
var patientPace = func() pace {
	p := defaultPace
	p.gate = 2 * time.Minute
	p.window = 2 * time.Minute
	return p
}()

// loopback6 is held by a lab whose speaker has IPv6 alone: there is one address that its gate can listen at.
var loopback6 sync.Mutex

func (l *lab) startPaced(p pace, change ...func(*Config)) {
	l.t.Helper()
	if l.sim == nil && !l.alone6 && gateListener(&l.want).Is6() {
		loopback6.Lock()
		l.alone6 = true
		l.t.Cleanup(func() {
			l.end()
			loopback6.Unlock()
		})
	}
	exe, err := os.Executable()
	if err != nil {
		l.t.Fatal(err)
	}
	run := l.t.TempDir()
	log := slog.New(slog.NewTextHandler(l.log, &slog.HandlerOptions{Level: slog.LevelInfo}))
	cfg := Config{
		Log: log,
		Start: func(ctx context.Context) (Instance, error) {
			if l.sim != nil {
				s := l.sim.startSpeaker(l.log)
				l.inst.Store(&process{s, s.pid, s.signal})
				return s, nil
			}
			inst, err := child.Start(ctx, child.Config{Exe: exe, Args: []string{"speaker"}, RunDir: run, AllowWrites: true, Log: log, ReadyWithin: time.Minute})
			if err != nil {
				return nil, err
			}
			l.inst.Store(&process{inst, inst.PID(), func(s syscall.Signal) error { return syscall.Kill(inst.PID(), s) }})
			return inst, nil
		},
		Routes: l.routes.update, Replace: l.routes.replace, Synced: l.routes.markSynced, Installed: l.routes.byGateway,
	}
	for _, f := range change {
		f(&cfg)
	}
	l.node = New(cfg)
	l.node.pace = p
	if l.sim != nil {
		l.node.dial = l.sim.dialSpeaker
	}
	l.set()
	ctx, cancel := context.WithCancel(context.Background())
	l.stop = cancel
	l.wg.Go(func() {
		if err := l.node.Run(ctx); err != nil {
			l.t.Errorf("Run: %v", err)
		}
	})
}

// end ends the reconciler, as the agent's end does.
func (l *lab) end() {
	if l.stop != nil {
		l.stop()
		l.wg.Wait()
	}
}

// set hands a copy of the wanted speaker over.
func (l *lab) set() {
	s := l.want
	s.Peers = slices.Clone(s.Peers)
	slices.SortFunc(s.Peers, func(a, b bgp.Peer) int { return a.Addr.Compare(b.Addr) })
	s.Adverts = slices.Clone(s.Adverts)
	slices.SortFunc(s.Adverts, func(a, b bgp.Advert) int { return bgp.ComparePrefix(a.Prefix, b.Prefix) })
	l.node.Set(&s)
}

func (l *lab) peer(a netip.Addr) *bgp.Peer {
	for i := range l.want.Peers {
		if l.want.Peers[i].Addr == a {
			return &l.want.Peers[i]
		}
	}
	l.t.Fatalf("no peer %s", a)
	return nil
}

func (l *lab) advertise(prefixes ...string) {
	for _, p := range prefixes {
		l.want.Adverts = append(l.want.Adverts, bgp.Advert{Prefix: netip.MustParsePrefix(p)})
	}
}

func (l *lab) status(a netip.Addr) PeerStatus {
	for _, p := range l.node.Status().Peers {
		if p.Addr == a {
			return p
		}
	}
	return PeerStatus{State: "unknown"}
}

func (l *lab) up(routers ...*router) {
	l.t.Helper()
	for _, r := range routers {
		l.eventually("session with "+r.name, func() bool { return l.status(r.addr).State == "Established" })
	}
}

// eventually polls until what holds.
func (l *lab) eventually(what string, holds func() bool) {
	l.t.Helper()
	l.within(time.Minute, what, holds)
}

func (l *lab) within(d time.Duration, what string, holds func() bool) {
	l.t.Helper()
	if !l.reached(d, holds) {
		l.t.Fatalf("not within %v: %s; routes %v; status %+v", d, what, l.routes, l.node.Status())
	}
}

// labWait pauses for longer after a check that runs a program.
var labWait = sandbox.Wait{Interval: 30 * time.Millisecond, MaxInterval: 200 * time.Millisecond}

// reached polls, and reports whether holds became true before the timeout.
func (l *lab) reached(timeout time.Duration, holds func() bool) bool {
	wait := labWait
	wait.Timeout = timeout
	return wait.Reached(func() bool {
		if l.sim != nil {
			l.sim.settle()
		}
		return holds()
	})
}

// awaitTable waits until the node has n routes. The timeout applies to a standstill.
func (l *lab) awaitTable(n int) {
	l.t.Helper()
	for was := l.routes.len(); was != n; was = l.routes.len() {
		l.within(2*time.Minute, fmt.Sprintf("progress towards %d routes", n), func() bool { return l.routes.len() != was })
	}
}

// woken is how often the agent ended a rest of the peer in the speaker, by what that logs.
func (l *lab) woken(r *router) int {
	n := 0
	for line := range strings.Lines(l.log.String()) {
		if strings.Contains(line, "Administrative start") && strings.Contains(line, r.addr.String()) {
			n++
		}
	}
	return n
}

// kill ends the speaker as an operator or the kernel would.
func (l *lab) kill() {
	l.t.Helper()
	l.signal(syscall.SIGKILL)
}

// recorder plays the kernel's table.
type recorder struct {
	mu      sync.Mutex
	table   map[netip.Prefix][]netip.Addr
	synced  int
	deleted []netip.Prefix // ever, by Routes or Replace
}

func (r *recorder) update(u model.RouteUpdate) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, x := range u.Set {
		r.table[x.Prefix] = hops(x)
	}
	for _, p := range u.Delete {
		if _, ok := r.table[p]; ok {
			r.deleted = append(r.deleted, p)
		}
		delete(r.table, p)
	}
}

func (r *recorder) replace(routes []model.Route) {
	r.mu.Lock()
	defer r.mu.Unlock()
	old := r.table
	r.table = map[netip.Prefix][]netip.Addr{}
	for _, x := range routes {
		r.table[x.Prefix] = hops(x)
	}
	for p := range old {
		if _, ok := r.table[p]; !ok {
			r.deleted = append(r.deleted, p)
		}
	}
}

func (r *recorder) byGateway() map[netip.Addr][]netip.Prefix {
	r.mu.Lock()
	defer r.mu.Unlock()
	out := map[netip.Addr][]netip.Prefix{}
	for p, via := range r.table {
		if len(via) == 1 {
			out[via[0]] = append(out[via[0]], p)
		}
	}
	return out
}

func (r *recorder) markSynced() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.synced++
}

func hops(x model.Route) []netip.Addr {
	var out []netip.Addr
	for _, h := range x.NextHops {
		out = append(out, h.Addr)
	}
	return out
}

func (r *recorder) via(p string) []netip.Addr {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.table[netip.MustParsePrefix(p)]
}

func (r *recorder) syncs() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.synced
}

func (r *recorder) lost() []netip.Prefix {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.deleted)
}

func (r *recorder) len() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.table)
}

func (r *recorder) String() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.table) > 50 {
		return fmt.Sprintf("%d routes", len(r.table))
	}
	var b strings.Builder
	for _, p := range slices.SortedFunc(maps.Keys(r.table), bgp.ComparePrefix) {
		fmt.Fprintf(&b, "%s via %v; ", p, r.table[p])
	}
	return b.String()
}

type testLog struct {
	mu sync.Mutex
	b  strings.Builder
}

func (l *testLog) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *testLog) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

// router is a BGP speaker in a namespace of its own, one link away from the node.
type router struct {
	l         *lab
	name      string
	addr, far netip.Addr // its address, and the node's on the link
	asn       uint32
	dir       string
	fake      *fakeRouter // nil in a real lab

	// These are options of start.
	restartTime time.Duration // of its graceful restart capability; 0 omits the capability
	password    string
}

// router makes the namespace and the link, and wants a session with it.
func (l *lab) router(asn uint32, change ...func(*bgp.Peer)) *router {
	l.t.Helper()
	l.links++
	r := &router{l: l, name: fmt.Sprintf("r%d-%d", l.id, l.links), addr: l.addr(l.links, 2), far: l.addr(l.links, 1), asn: asn, restartTime: bgp.DefaultRestartTime}
	if l.sim != nil {
		r.fake = newFakeRouter(r)
	} else {
		r.connect()
	}
	p := bgp.Peer{
		Addr: r.addr, Port: 179, ASN: asn, LocalASN: ownASN, LocalAddr: r.far,
		Multihop: asn != ownASN, RestartTime: bgp.DefaultRestartTime,
		HoldTime: bgp.DefaultHoldTime, Keepalive: bgp.DefaultHoldTime / 3,
		NextHopMode: model.NextHopAuto, Resource: r.name,
	}
	for _, f := range change {
		f(&p)
	}
	l.want.Peers = append(l.want.Peers, p)
	l.want.ListenAddrs = append(l.want.ListenAddrs, r.far)
	return r
}

// connect creates the router's namespace and link.
func (r *router) connect() {
	t, link := r.l.t, "v"+r.name
	t.Helper()
	r.dir = t.TempDir()
	sandbox.AddNetNS(t, r.name)
	batch := func(commands string, options ...string) {
		r.write("ip.batch", commands)
		must(t, "ip", append(options, "-batch", filepath.Join(r.dir, "ip.batch"))...)
	}
	batch(fmt.Sprintf("link add %[1]s type veth peer name eth0 netns %[2]s\naddr add %[3]s/24 dev %[1]s\nlink set %[1]s up\n", link, r.name, r.far))
	batch(fmt.Sprintf("link set lo up\naddr add %s/24 dev eth0\nlink set eth0 up\n", r.addr), "-n", r.name)
}

// start starts the router with static routes. It is BIRD in a real lab.
func (r *router) start(routes ...string) {
	r.l.t.Helper()
	if r.fake != nil {
		r.fake.start(routes)
		return
	}
	extra := "graceful restart off;"
	if r.restartTime > 0 {
		extra = fmt.Sprintf("graceful restart time %d;", int(r.restartTime.Seconds()))
	}
	if r.password != "" {
		extra += fmt.Sprintf(" password %q;", r.password)
	}
	r.bird(routes, extra)
}

// startAsFRR is start with FRR in a real lab.
func (r *router) startAsFRR(routes ...string) {
	r.l.t.Helper()
	if r.fake != nil {
		r.fake.start(routes)
		return
	}
	r.frr(routes...)
}

// crash ends the router without a NOTIFICATION, and waits until its port is free.
func (r *router) crash() {
	r.l.t.Helper()
	if r.fake != nil {
		r.fake.crash()
		return
	}
	r.killBird()
	r.l.eventually("the port is free", func() bool { return !strings.Contains(r.run("ss", "-ltn"), ":179") })
}

// listen opens a listener at the router's address, until the test ends.
func (r *router) listen(port uint16) (ln net.Listener) {
	r.l.t.Helper()
	if r.fake != nil {
		ln = r.l.sim.listen(netip.AddrPortFrom(r.addr, port), r.password, r.fake.latency)
	} else if err := sandbox.Do(r.name, func() (err error) { ln, err = net.Listen("tcp", fmt.Sprint(":", port)); return err }); err != nil {
		r.l.t.Fatal(err)
	}
	r.l.t.Cleanup(func() { ln.Close() })
	return ln
}

func must(t *testing.T, name string, args ...string) string {
	t.Helper()
	out, err := exec.Command(name, args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s %v: %v: %s", name, args, err, out)
	}
	return string(out)
}

func (r *router) run(args ...string) string {
	r.l.t.Helper()
	return must(r.l.t, "ip", append([]string{"netns", "exec", r.name}, args...)...)
}

// daemon runs a program in the namespace until the test ends.
func (r *router) daemon(out io.Writer, args ...string) *exec.Cmd {
	r.l.t.Helper()
	cmd := exec.Command("ip", append([]string{"netns", "exec", r.name}, args...)...)
	cmd.Stdout, cmd.Stderr = out, out
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := cmd.Start(); err != nil {
		r.l.t.Fatal(err)
	}
	r.l.t.Cleanup(func() {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
		_ = cmd.Wait()
	})
	return cmd
}

// bird starts BIRD with static routes; extra goes into the BGP protocol.
func (r *router) bird(routes []string, extra string) {
	r.l.t.Helper()
	r.birdConfig(routes, extra)
	r.startBird()
}

// birdFilter starts BIRD with static routes that it sends after the filter's statements.
func (r *router) birdFilter(routes []string, statements string) {
	r.l.t.Helper()
	r.birdConfig(routes, "")
	path := filepath.Join(r.dir, "bird.conf")
	text, err := os.ReadFile(path)
	if err != nil {
		r.l.t.Fatal(err)
	}
	const plain = "export where source ~ [RTS_STATIC, RTS_BGP];"
	if !strings.Contains(string(text), plain) {
		r.l.t.Fatalf("no %q in\n%s", plain, text)
	}
	r.write("bird.conf", strings.Replace(string(text), plain, "export filter { if source !~ [RTS_STATIC, RTS_BGP] then reject; "+statements+" accept; };", 1))
	r.startBird()
}

func (r *router) startBird() {
	r.l.t.Helper()
	log := &testLog{}
	r.l.t.Cleanup(func() {
		if r.l.t.Failed() {
			r.l.t.Logf("log of bird in %s:\n%s", r.name, log)
		}
	})
	r.daemon(log, "bird", "-f", "-c", r.dir+"/bird.conf", "-s", r.dir+"/ctl", "-P", r.dir+"/pid")
	r.l.eventually("bird in "+r.name, func() bool { return exec.Command("birdc", "-s", r.dir+"/ctl", "show", "status").Run() == nil })
}

// killBird ends BIRD as a crash would.
func (r *router) killBird() {
	r.l.t.Helper()
	r.signalBird(syscall.SIGKILL)
}

func (r *router) signalBird(s syscall.Signal) {
	r.l.t.Helper()
	b, err := os.ReadFile(filepath.Join(r.dir, "pid"))
	if err != nil {
		r.l.t.Fatal(err)
	}
	pid, err := strconv.Atoi(strings.TrimSpace(string(b)))
	if err == nil {
		err = syscall.Kill(pid, s)
	}
	if err != nil {
		r.l.t.Fatal(err)
	}
}

func (r *router) birdConfig(routes []string, extra string) {
	r.l.t.Helper()
	var static strings.Builder
	for _, p := range routes {
		fmt.Fprintf(&static, "  route %s blackhole;\n", p)
	}
	r.write("bird.conf", fmt.Sprintf(`
router id %[1]s;
log stderr all;
protocol device {}
protocol direct { ipv4; }
protocol kernel { ipv4 { export where source = RTS_BGP; }; merge paths on; }
protocol static { ipv4;
%[2]s}
protocol bgp node {
  local %[1]s as %[3]d;
  neighbor %[4]s as %[5]d;
  connect delay time 1; connect retry time 2; error wait time 1, 2;
  debug { states, events };
  multihop;
  graceful restart on;
  ipv4 { import all; export where source ~ [RTS_STATIC, RTS_BGP]; next hop self; };
  %[6]s
}
`, r.addr, static.String(), r.asn, r.far, ownASN, extra))
}

func (r *router) birdc(cmd ...string) string {
	r.l.t.Helper()
	return must(r.l.t, "birdc", append([]string{"-s", r.dir + "/ctl"}, cmd...)...)
}

func (r *router) write(name, text string) {
	r.l.t.Helper()
	if err := os.WriteFile(filepath.Join(r.dir, name), []byte(text), 0o644); err != nil {
		r.l.t.Fatal(err)
	}
}

// has reports whether the router learned the prefix from the node.
func (r *router) has(prefix string) bool {
	if r.fake != nil {
		return r.fake.has(prefix)
	}
	out, _ := exec.Command("birdc", "-s", r.dir+"/ctl", "show", "route", prefix, "protocol", "node", "all").CombinedOutput()
	return strings.Contains(string(out), prefix)
}

// details is what BIRD knows of a prefix learned from the node.
func (r *router) details(prefix string) string {
	out, _ := exec.Command("birdc", "-s", r.dir+"/ctl", "show", "route", prefix, "protocol", "node", "all").CombinedOutput()
	return string(out)
}

// monitor records the changes of the router's kernel routes, a line each that begins with the
// prefix.
func (r *router) monitor() *testLog {
	r.l.t.Helper()
	if r.fake != nil {
		return r.fake.monitor()
	}
	ns, err := netns.GetFromName(r.name)
	if err != nil {
		r.l.t.Fatal(err)
	}
	defer ns.Close()
	out := &testLog{}
	updates, done := make(chan netlink.RouteUpdate), make(chan struct{})
	r.l.t.Cleanup(func() { close(done) })
	if err := netlink.RouteSubscribeWithOptions(updates, done, netlink.RouteSubscribeOptions{
		Namespace:     &ns,
		ErrorCallback: func(err error) { fmt.Fprintf(out, "monitor: %v\n", err) },
	}); err != nil {
		r.l.t.Fatal(err)
	}
	go func() {
		for u := range updates {
			if u.Dst != nil && u.Dst.IP.IsLinkLocalUnicast() { // duplicate address detection has finished
				continue
			}
			what := "set"
			if u.Type == unix.RTM_DELROUTE {
				what = "deleted"
			}
			fmt.Fprintf(out, "%v %s: %v\n", u.Dst, what, u.Route)
		}
	}()
	return out
}
