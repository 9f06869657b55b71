package tunnel

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
	"github.com/causeway-net/causeway/internal/model"
)

// counted counts what goes to the kernel under it.
type counted struct {
	kernel
	mu    sync.Mutex
	ops   []string
	reads int
}

func (c *counted) do(o *op) error {
	c.mu.Lock()
	c.ops = append(c.ops, o.String())
	c.mu.Unlock()
	return c.kernel.do(o)
}

// take returns the counts and begins anew.
func (c *counted) take() (ops []string, reads int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	ops, reads = c.ops, c.reads
	c.ops, c.reads = nil, 0
	return ops, reads
}

func (c *counted) peers(index int) (map[mac]fdbEntry, map[netip.Addr]neighEntry, error) {
	c.mu.Lock()
	c.reads++
	c.mu.Unlock()
	return c.kernel.peers(index)
}

// unread stands for the reader of notifications where the test delivers them itself.
type unread chan struct{}

func (u unread) read(*inbox, func()) error { <-u; return nil }
func (u unread) close()                    { close(u) }

// queued returns the notifications that wait in the socket. The kernel sends those of a write before it
// acknowledges the write.
func queued(t *testing.T, sub *nlmsg.Socket) (out []syscall.NetlinkMessage) {
	t.Helper()
	buf := make([]byte, 64<<10)
	for {
		n, _, err := unix.Recvfrom(sub.FD, buf, unix.MSG_DONTWAIT)
		if errors.Is(err, unix.EAGAIN) {
			return out
		} else if err != nil {
			t.Fatal(err)
		}
		msgs, err := syscall.ParseNetlinkMessage(slices.Clone(buf[:n]))
		if err != nil {
			t.Fatal(err)
		}
		out = append(out, msgs...)
	}
}

// TestCostOfAChange: with 1,000 peers the coming, change and going of one costs one message
// for the FDB and one for the neighbour, and no reading; a Set that changes nothing costs
// none. Counted at the seam, and by the kernel's own notifications.
func TestCostOfAChange(t *testing.T) {
	t.Parallel()
	for _, k := range []model.Tunnel{model.TunnelVXLAN4, model.TunnelVXLAN6} {
		t.Run(k.String(), func(t *testing.T) {
			t.Parallel()
			n := newNetNS(t)
			d := n.devices(discard)
			c := &counted{}
			open := d.open
			d.open = func() (kernel, error) {
				var err error
				c.kernel, err = open()
				return c, err
			}
			// A notification that is read after the next change contradicts it, and rightly costs a reading.
			d.listen = func() (notices, error) { return make(unread), nil }
			var notes *nlmsg.Socket
			n.run(func() {
				var err error
				if notes, err = nlmsg.Open(notifications); err != nil {
					t.Error(err)
				}
			})
			if t.Failed() {
				return
			}
			defer notes.Close()
			startIn(t, n, d)
			dev := deviceOf(k, 1)
			for i := range 1000 {
				dev.Peers = append(dev.Peers, peerOf(k, i+2))
			}
			set := func() {
				t.Helper()
				d.Set([]model.TunnelDevice{dev})
				if err := wait(t, d); err != nil {
					t.Fatal(err)
				}
			}
			set()
			var ops []string
			var told []syscall.NetlinkMessage
			reads := 0
			settle := func() { // every notification of our own writes has come in and was looked at
				t.Helper()
				poll.Eventually(t, func() string {
					set()
					msgs := queued(t, notes)
					for _, m := range msgs {
						d.inbox.put(m.Header.Type, m.Data)
					}
					told = append(told, msgs...)
					o, r := c.take()
					ops, reads = append(ops, o...), reads+r
					if len(msgs)+len(o)+r > 0 {
						return "the loop is busy"
					}
					return ""
				})
			}
			settle()
			if s := d.Status(); len(s) != 1 || s[0].Peers != 1000 {
				t.Fatalf("status %v", s)
			}

			told = nil
			m := nodeMAC("node1002", k)
			p := peerOf(k, 1002)
			moved := peerOf(k, 1003).Underlay
			for _, step := range []struct {
				name   string
				change func()
				want   []string
			}{
				{"nothing", func() {}, nil},
				{"a peer comes", func() { dev.Peers = append(dev.Peers, p) }, []string{
					op{verb: fdbSet, kind: k, mac: m, addr: p.Underlay}.String(), op{verb: neighSet, kind: k, mac: m, addr: p.Addr}.String()}},
				{"it moves", func() { dev.Peers[1000].Underlay = moved }, []string{op{verb: fdbSet, kind: k, mac: m, addr: moved}.String()}},
				{"it goes", func() { dev.Peers = dev.Peers[:1000] }, []string{
					op{verb: neighDel, kind: k, addr: p.Addr}.String(), op{verb: fdbDel, kind: k, mac: m}.String()}},
			} {
				ops, reads = nil, 0
				step.change()
				settle()
				if !slices.Equal(ops, step.want) || reads != 0 {
					t.Errorf("%s: %d readings of peers, and\n%s", step.name, reads, strings.Join(ops, "\n"))
				}
			}
			seen := map[string]int{}
			for _, msg := range told {
				if x, ok := parseNeigh(msg.Data); ok && (msg.Header.Type == unix.RTM_NEWNEIGH || msg.Header.Type == unix.RTM_DELNEIGH) {
					what := "neighbour"
					if x.family == unix.AF_BRIDGE && !x.full {
						continue
					} else if x.family == unix.AF_BRIDGE {
						what = "FDB entry"
					}
					seen[fmt.Sprintf("%s %s", map[bool]string{true: "set", false: "deleted"}[msg.Header.Type == unix.RTM_NEWNEIGH && x.state == unix.NUD_PERMANENT], what)]++
				}
			}
			if seen["set FDB entry"] != 2 || seen["set neighbour"] != 1 || seen["deleted FDB entry"] != 1 || seen["deleted neighbour"] < 1 || seen["deleted neighbour"] > 2 {
				t.Errorf("the kernel told of %v", seen)
			}
		})
	}
}
