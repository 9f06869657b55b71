package services

import (
	"cmp"
	"context"
	"io"
	"net/http"
	"net/http/httptrace"
	"net/netip"
	"slices"
	"sync"
	"time"
)

const (
	// lookEvery is how often the proxy's health is looked at.
	lookEvery = time.Second
	// confirmEvery is how often it is asked whether it serves a Service that has just got an endpoint here.
	confirmEvery = 200 * time.Millisecond
	// defaultGrace is how long a proxy may be away: it leaves its rules in the kernel when it is replaced, and they go
	// on working.
	defaultGrace = 10 * time.Second
	// answerTime bounds one question; the proxy is on this host.
	answerTime = time.Second
	// rulesTimeout bounds one search for kube-proxy's rules in the kernel.
	rulesTimeout = 5 * time.Second
)

// serving is the part of the Services that the proxy of this node serves.
type serving uint8

const (
	servesNothing serving = iota
	// servesLocal is the state of a node that is marked for deletion. It keeps only addresses with traffic policy Local,
	// as it does behind a cloud load balancer (KEP-3836).
	servesLocal
	servesAll
)

// proxy is the state of this node's service proxy (health.go). kube-proxy also answers 200 at the healthCheckNodePort
// of a Service while the node has endpoints of it; it changes that answer after the rules (iptables/proxier.go).
type proxy struct {
	url      string // empty: nobody is asked
	client   *http.Client
	grace    time.Duration
	hasRules func(ctx context.Context, v6 bool) (bool, error) // may be nil
	listener netip.Addr                                       // where a healthCheckNodePort answered last

	mu         sync.Mutex
	since      time.Time // when it was first asked; zero: never
	families   [2]familyHealth
	ineligible bool // the node is marked for deletion
}

func newProxy(url string) *proxy {
	return &proxy{url: url, grace: defaultGrace, listener: loopback, client: &http.Client{
		Timeout:       answerTime,
		Transport:     &http.Transport{},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
}

var loopback = netip.AddrFrom4([4]byte{127, 0, 0, 1})

func (p *proxy) asked() bool { return p.url != "" }

// confirms reports whether the proxy is to be asked for a Service with this healthCheckNodePort.
func (p *proxy) confirms(port uint16) bool { return p.asked() && port != 0 }

// forget begins anew, since nobody has asked for a while.
func (p *proxy) forget() {
	p.client.CloseIdleConnections()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.since, p.families, p.ineligible = time.Time{}, [2]familyHealth{}, false
}

// hasEndpoints queries a healthCheckNodePort at the addresses of the node. kube-proxy listens on those that match its
// nodePortAddresses; in mode nftables the default is the Node's primary address.
func (p *proxy) hasEndpoints(ctx context.Context, port uint16, node []netip.Addr) bool {
	var tried []netip.Addr
	for _, a := range slices.Concat([]netip.Addr{p.listener, loopback}, node) {
		if !a.IsValid() || slices.Contains(tried, a) {
			continue
		}
		tried = append(tried, a)
		if res, err := p.get(ctx, "http://"+netip.AddrPortFrom(a, port).String()+"/", false); err == nil && res.status == http.StatusOK {
			p.listener = a
			return true
		}
	}
	return false
}

type response struct {
	status int
	body   []byte
	reused bool // it came over the connection of an earlier request, and so from the same process
}

// get sends one request. With keepAlive the connection stays open for the next one.
func (p *proxy) get(ctx context.Context, url string, keepAlive bool) (out response, err error) {
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(c httptrace.GotConnInfo) { out.reused = c.Reused }})
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return out, err
	}
	req.Close = !keepAlive
	res, err := p.client.Do(req)
	if err != nil {
		return out, err
	}
	defer res.Body.Close()
	out.status = res.StatusCode
	out.body, err = io.ReadAll(io.LimitReader(res.Body, 1<<16))
	return out, err
}

// serves returns the state of each address family.
func (p *proxy) serves() (out [2]serving) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i, f := range p.families {
		switch {
		case !p.asked():
			out[i] = servesAll
		case f.good.IsZero() || time.Since(f.good) >= p.grace:
		case p.ineligible:
			out[i] = servesLocal
		default:
			out[i] = servesAll
		}
	}
	return out
}

// judged reports whether serves is more than a guess: the proxy has answered, or has been away for too long.
func (p *proxy) judged(needed [2]bool) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	answered := func(i int) bool { return !needed[i] || !p.families[i].good.IsZero() }
	return !p.asked() || answered(0) && answered(1) || !p.since.IsZero() && time.Since(p.since) >= p.grace
}

// problem returns why the proxy does not serve a family.
func (p *proxy) problem(family int) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return "the service proxy does not say that it works: " + cmp.Or(p.families[family].trouble, "the service proxy was not asked yet")
}
