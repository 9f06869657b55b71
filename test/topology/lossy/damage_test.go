package lossy

import (
	"fmt"
	"math/rand/v2"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/causeway-net/causeway/felix/felixtest/kerneltest"
	"github.com/causeway-net/causeway/test/lab/traffic"
)

// damage is a fault of a kind that NetBouncer, CorrOpt and Pingmesh describe.
type damage struct {
	kind, place string
	start       func(*bed) (stop func())
}

func (d damage) String() string { return d.kind + " " + d.place }

// drawDamage returns a fault near n1. side selects its uplink and ToR.
func drawDamage(random *rand.Rand, kind, side int) damage {
	port := Nodes[0].Ports[side].Peer
	tor, spine := port.Device, pick(random, Spines...)
	direction := pick(random, in, out, both)
	link := fmt.Sprintf("n1/%s %s", port.Peer.Name, direction)
	matches := map[string][]string{out: {"iifname " + port.Name}, in: {"oifname " + port.Name}}
	matches[both] = append(matches[out], matches[in]...)
	switch kind % damageKinds {
	case 0:
		return corruption(Fault{Kind: Uplink, Device: Nodes[0], Port: side, Direction: direction, Percent: 1 + random.IntN(20)})
	case 1:
		on := time.Duration(20+random.IntN(200)) * time.Millisecond
		return damage{"bursts", fmt.Sprintf("n1/%s out, %s", port.Peer.Name, on), func(b *bed) func() { return b.outages(port, on, 4*on) }}
	case 2:
		var rules []string
		for _, match := range matches[direction] {
			for _, ip := range []string{"ip", "ip6"} {
				rules = append(rules, fmt.Sprintf("%s jhash %s saddr . %[2]s daddr mod 3 seed %d == 0", match, ip, random.IntN(1000)))
			}
		}
		return dropping("black hole", link, tor, rules...)
	case 3:
		return damage{"congestion", "one download to n1/" + port.Peer.Name, func(b *bed) func() { return b.download(port) }}
	case 4:
		return dropping("dead uplink", link, tor, matches[direction]...)
	case 5:
		return dropping("dead ToR", tor.Name, tor, "")
	case 6:
		return dropping("dead spine", spine.Name, spine, "")
	case 7:
		return corruption(pick(random,
			Fault{Kind: ToR, Device: tor, Direction: both, Percent: 1 + random.IntN(20)},
			Fault{Kind: Trunk, Device: tor, Port: random.IntN(2), Direction: direction, Percent: 1 + random.IntN(20)}))
	}
	return damage{"congestion", "both uplinks of n1 nearly full", (*bed).fillUplinks}
}

const damageKinds = 9

func corruption(f Fault) damage {
	return damage{"corruption", f.String(), func(b *bed) func() {
		b.inject(f)
		return func() { b.clear(f) }
	}}
}

var tables atomic.Int32 // numbers the nftables tables, because two faults can share a router

// dropping drops forwarded packets, so the BGP sessions stay up.
func dropping(kind, place string, router *Device, matches ...string) damage {
	table, rules := fmt.Sprint("inet damage", tables.Add(1)), ""
	for _, match := range matches {
		rules += match + " drop; "
	}
	return damage{kind, place, func(b *bed) func() {
		b.sh(router.Name, fmt.Sprintf("nft 'table %s { chain lost { type filter hook forward priority 0; %s }; }'", table, rules))
		return func() { b.sh(router.Name, "nft delete table "+table) }
	}}
}

// outages stops the forwarding of a port's IPv4 packets repeatedly. They follow the clock, so they are equal in all labs.
func (b *bed) outages(port *Port, on, off time.Duration) (stop func()) {
	var file *os.File
	kerneltest.Must(b.t, b.Node(port.Device.Name).Do(func() (err error) {
		file, err = os.OpenFile("/proc/sys/net/ipv4/conf/"+port.Name+"/forwarding", os.O_WRONLY, 0)
		return err
	}))
	set := func(value string) {
		if _, err := file.WriteAt([]byte(value), 0); err != nil {
			b.t.Error(err)
		}
	}
	done := make(chan struct{})
	var running sync.WaitGroup
	running.Go(func() {
		defer file.Close()
		for {
			begin := time.Now().Truncate(on + off).Add(on + off)
			select {
			case <-done:
				return
			case <-time.After(time.Until(begin)):
			}
			set("0")
			time.Sleep(time.Until(begin.Add(on)))
			set("1")
		}
	})
	return func() {
		close(done)
		running.Wait()
	}
}

// slow limits the rate of a router's port, with a queue of 40 packets.
func (b *bed) slow(port *Port, megabits int) (stop func()) {
	b.sh(port.Device.Name, fmt.Sprintf(`tc qdisc replace dev %s root handle 1: tbf rate %dmbit burst 10k limit 100k
		tc qdisc replace dev %[1]s parent 1:1 pfifo limit 40`, port.Name, megabits))
	return func() { b.sh(port.Device.Name, "tc qdisc delete dev "+port.Name+" root || true") }
}

func (b *bed) stream(cfg traffic.Config) (stop func()) {
	cfg.Size = 1400
	cfg.Grace = time.Millisecond
	s, err := traffic.Start(b.t.Context(), cfg)
	kerneltest.Must(b.t, err)
	return func() { s.Stop() }
}

func inTurn(stops ...func()) func() {
	return func() {
		for _, stop := range stops {
			stop()
		}
	}
}

// download overfills the port of a ToR to n1.
func (b *bed) download(port *Port) (stop func()) {
	return inTurn(b.stream(traffic.Config{From: b.Node(port.Device.Name), To: b.Node("n1"), Target: port.Peer.IPv4, PPS: 900}), b.slow(port, 10))
}

// fillUplinks sends more to the pods of n1 than one uplink can carry.
func (b *bed) fillUplinks() (stop func()) {
	var stops []func()
	local, remote := b.splitPods()
	for _, to := range local {
		for _, from := range remote {
			stops = append(stops, b.stream(traffic.Config{From: from, To: to, Target: to.Address(false), PPS: 25}))
		}
	}
	return inTurn(append(stops, b.slow(Nodes[0].Ports[0].Peer, 10), b.slow(Nodes[0].Ports[1].Peer, 10))...)
}
