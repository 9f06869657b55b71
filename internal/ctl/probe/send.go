package probe

import (
	"context"
	"encoding/json"
	"net/netip"
	"slices"
	"sync"
	"time"
)

// Request lists the destinations that one pod or node probes.
type Request struct {
	Targets []Target `json:"targets"`
	// Settle is how long a failing probe is repeated, because routes and Service rules may still be propagating.
	Settle time.Duration `json:"settle,omitempty"`
}

// Args returns the arguments of causewayctl that run the request. Its output is a Result for each target.
func (r Request) Args() []string {
	text, _ := json.Marshal(r) // the type has no value that fails
	return []string{"probe", "send", string(text)}
}

// Target is one destination.
type Target struct {
	To netip.AddrPort `json:"to"`
	// FullSize also sends packets of the sender's MTU that must not be fragmented.
	FullSize bool `json:"fullSize,omitempty"`
	// TraceOnly sends no requests and only sets Result.Trace. The destination need not run Serve.
	TraceOnly bool `json:"traceOnly,omitempty"`
	// Node has the addresses of the destination's node. A trace ends there.
	Node []netip.Addr `json:"node,omitempty"`
}

// Flows is the number of UDP source ports in one probe. They select different ECMP paths and Service backends.
const Flows = 8

// Result is the outcome for one Target.
type Result struct {
	TCP   bool   `json:"tcp"`             // a small TCP request was answered
	UDP   int    `json:"udp"`             // the number of Flows whose small request was answered
	Error string `json:"error,omitempty"` // of the TCP connection
	// MTU is the sender's MTU, and Largest the largest IP packet that arrives on all Flows, in bytes. Both are 0 unless
	// Target.FullSize is set and small packets pass.
	MTU     int `json:"mtu,omitempty"`
	Largest int `json:"largest,omitempty"`
	// Reporter is the router that returned an ICMP error for the failing packets: "too big" if small packets pass,
	// otherwise "unreachable".
	Reporter netip.Addr `json:"reporter,omitzero"`
	// Trace is set if small packets fail.
	Trace Trace `json:"trace,omitzero"`
}

// Passed reports whether all small packets were answered.
func (r *Result) Passed() bool { return r.TCP && r.UDP == Flows }

// Trace is the result of sending packets with increasing TTL.
type Trace struct {
	Hops []netip.Addr `json:"hops,omitempty"` // the routers that responded, in order
	// Arrived is set if the destination or its node responded. The node does so before it applies policy.
	Arrived bool `json:"arrived,omitempty"`
}

const (
	flowTimeout = 1500 * time.Millisecond // for one request, with its retransmissions
	stepTimeout = 450 * time.Millisecond  // the same for one step of a trace or of the search for the path MTU
	retryDelay  = 200 * time.Millisecond
	maxHops     = 12
	maxSilent   = 3     // consecutive hops without a response that end a trace
	maxPacket   = 65535 // bytes
	maxSearches = 3     // for the path MTU
)

// Timeout returns the longest time that Send needs for the request.
func (r Request) Timeout() time.Duration {
	if slices.ContainsFunc(r.Targets, func(t Target) bool { return t.FullSize }) {
		return r.Settle + 4*flowTimeout + maxSearches*(16*stepTimeout+flowTimeout)
	}
	return r.Settle + 2*flowTimeout + maxHops*stepTimeout
}

// Send probes all targets concurrently.
func Send(ctx context.Context, r Request) []Result {
	deadline := time.Now().Add(r.Settle)
	return concurrently(len(r.Targets), func(i int) Result { return r.Targets[i].probe(ctx, deadline) })
}

func concurrently[T any](n int, f func(i int) T) []T {
	out := make([]T, n)
	var wg sync.WaitGroup
	for i := range out {
		wg.Go(func() { out[i] = f(i) })
	}
	wg.Wait()
	return out
}

func (t Target) probe(ctx context.Context, deadline time.Time) (r Result) {
	if t.TraceOnly {
		return Result{Trace: t.trace(ctx)}
	}
	for t.sendSmall(ctx, &r); !r.Passed(); t.sendSmall(ctx, &r) {
		if ctx.Err() != nil || time.Now().After(deadline) {
			r.Trace = t.trace(ctx)
			return r
		}
		time.Sleep(retryDelay)
	}
	r.Reporter = netip.Addr{}
	if t.FullSize {
		t.sendLarge(ctx, &r)
	}
	return r
}

// sendSmall updates r. It keeps an earlier Reporter, because routers limit the rate of ICMP errors.
func (t Target) sendSmall(ctx context.Context, r *Result) {
	tcp := make(chan error, 1)
	go func() { tcp <- exchangeTCP(ctx, t.To) }()
	r.UDP, r.Error = t.sendFlows(ctx, 0, flowTimeout, r), ""
	err := <-tcp
	if r.TCP = err == nil; err != nil {
		r.Error = err.Error()
	}
}

// sendFlows returns the number of Flows on which a packet of the size was answered. It sets r.Reporter.
func (t Target) sendFlows(ctx context.Context, size int, timeout time.Duration, r *Result) (answered int) {
	for _, x := range concurrently(Flows, func(int) response { return exchangeUDP(ctx, t.To, size, 0, timeout) }) {
		switch {
		case x.answered:
			answered++
		case x.from.IsValid() && !x.expired:
			r.Reporter = x.from
		}
	}
	return answered
}

// sendLarge sets r.MTU and r.Largest. If full-size packets fail, it finds the limit by bisection, because a link may
// drop them without an ICMP error.
func (t Target) sendLarge(ctx context.Context, r *Result) {
	mtu, err := interfaceMTU(ctx, t.To)
	if err != nil {
		r.Error = err.Error()
		return
	}
	r.MTU, r.Largest = mtu, mtu
	if t.sendFlows(ctx, mtu, flowTimeout, r) == Flows {
		return
	}
	r.Largest = headersLen(t.To.Addr()) + headerLen
	for range maxSearches {
		for fails := mtu; fails-r.Largest > 1 && ctx.Err() == nil; {
			if size := (r.Largest + fails) / 2; t.sendFlows(ctx, size, stepTimeout, r) == Flows {
				r.Largest = size
			} else {
				fails = size
			}
		}
		// A late reply ends the search too low, so the limit is confirmed with the long timeout.
		if t.sendFlows(ctx, r.Largest+1, flowTimeout, r) < Flows {
			return
		}
		if r.Largest++; r.Largest == mtu {
			return
		}
	}
}

func (t Target) trace(ctx context.Context) (out Trace) {
	for ttl, silent := 1, 0; ttl <= maxHops && silent < maxSilent; ttl++ {
		x := exchangeUDP(ctx, t.To, 0, ttl, stepTimeout)
		switch {
		case x.answered, x.from == t.To.Addr(), x.expired && slices.Contains(t.Node, x.from):
			out.Arrived = true
			return out
		case !x.from.IsValid():
			silent++
			continue
		case slices.Contains(out.Hops, x.from): // a routing loop, or the last router reports "unreachable"
			return out
		}
		if silent, out.Hops = 0, append(out.Hops, x.from); !x.expired {
			return out
		}
	}
	return out
}
