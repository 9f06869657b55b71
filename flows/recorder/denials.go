package recorder

import (
	"hash/maphash"
	"maps"
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/felix/policy/frame"
	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/flows"
)

const (
	// rateWindow is the second of NFLOG's rate limits, plus the time for which the kernel batches packets.
	rateWindow flows.Millis = 1600
	// retransmission exceeds Linux's longest pause between two SYNs of a connection.
	retransmission flows.Millis = 70_000
)

// denials turns denied packets into observations. NFLOG's rate limit bounds its memory.
type denials struct {
	attempts map[uint64]flows.Millis // the last packet of each connection attempt
	recent   []arrival
}

type arrival struct {
	source netip.Addr
	at     flows.Millis
}

// observe returns the observation of a packet. sampled is set if the kernel may have omitted other packets.
func (d *denials) observe(p trace.Denial, now flows.Millis) (o observation, sampled bool) {
	o = observe(p.Packet, now)
	o.Denied = true
	o.Packets = 1
	o.Bytes = uint64(p.Length)
	id := attemptID(p)
	if _, repeated := d.attempts[id]; !repeated {
		if p.Midstream {
			o.Midstream = 1
		} else {
			o.Started = 1
		}
	}
	d.attempts[id] = now

	d.recent = slices.DeleteFunc(d.recent, func(a arrival) bool { return now-a.at > rateWindow || a.at > now })
	d.recent = append(d.recent, arrival{p.Src, now})
	ofSource := 0
	for _, a := range d.recent {
		if a.source == p.Src {
			ofSource++
		}
	}
	return o, ofSource >= frame.NFLOGRatePerSource || len(d.recent) >= frame.NFLOGRateTotal
}

// attemptID is the same for all packets of one connection attempt.
func attemptID(p trace.Denial) uint64 {
	attempt := trace.Denial{Packet: p.Packet, Attempt: p.Attempt}
	attempt.In, attempt.Out = "", ""
	attempt.Names = ""
	if p.FirstDst.IsValid() { // kube-proxy chooses an endpoint again for each packet of a denied connection
		attempt.Dst, attempt.DstPort = netip.Addr{}, 0
	}
	return maphash.Comparable(seed, attempt)
}

func (d *denials) prune(now flows.Millis) {
	maps.DeleteFunc(d.attempts, func(_ uint64, at flows.Millis) bool { return now-at > retransmission || at > now })
}
