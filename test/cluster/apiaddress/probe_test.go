package apiaddress

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"
	"testing"
	"time"

	"k8s.io/client-go/rest"

	"github.com/causeway-net/causeway/test/cluster"
	"github.com/causeway-net/causeway/test/lab/traffic"
	"github.com/causeway-net/causeway/test/sandbox"
)

var addresses = []string{cluster.APIAddress4, cluster.APIAddress6}

// probe reads a Namespace through one address, five times a second.
type probe struct {
	name, url string
	client    *http.Client

	mu       sync.Mutex
	requests int
	failures int
	streak   int           // successes since the last failure
	gap      time.Duration // the longest time between two successes
	lastErr  error
	failedAt time.Time
}

// newProbe returns a probe with one HTTP/2 connection like client-go's, or with a new connection for each request.
func (f fixture) newProbe(t *testing.T, from traffic.Space, address string, keepAlive bool) *probe {
	config, err := rest.TLSConfigFor(f.Config())
	must(t, err)
	dial := func(ctx context.Context, network, target string) (conn net.Conn, err error) {
		err = from.Do(func() error {
			conn, err = new(net.Dialer).DialContext(ctx, network, target)
			return err
		})
		return conn, err
	}
	transport := &http.Transport{TLSClientConfig: config, DialContext: dial, DisableKeepAlives: !keepAlive, ForceAttemptHTTP2: keepAlive}
	t.Cleanup(transport.CloseIdleConnections)
	return &probe{
		name:   fmt.Sprintf("%s to %s, keep-alive %t", from, address, keepAlive),
		url:    "https://" + net.JoinHostPort(address, "6443") + "/api/v1/namespaces/default",
		client: &http.Client{Transport: transport, Timeout: sandbox.Slow(10 * time.Second)},
	}
}

func (p *probe) request() error {
	response, err := p.client.Get(p.url)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", p.name, response.Status)
	}
	_, err = io.Copy(io.Discard, response.Body)
	return err
}

func (p *probe) run(ctx context.Context) {
	for passed := time.Now(); ctx.Err() == nil; time.Sleep(200 * time.Millisecond) {
		err := p.request()
		p.mu.Lock()
		p.requests++
		if err == nil {
			p.streak++
			p.gap = max(p.gap, time.Since(passed))
			passed = time.Now()
		} else {
			p.failures++
			p.streak = 0
			p.lastErr, p.failedAt = err, time.Now()
		}
		p.mu.Unlock()
	}
}

// settle waits for 15 further successes in a row of each probe.
func settle(t *testing.T, probes []*probe) {
	t.Helper()
	for _, p := range probes {
		p.mu.Lock()
		p.streak = 0
		p.mu.Unlock()
	}
	for _, p := range probes {
		wait.Succeeds(t, func() error {
			p.mu.Lock()
			defer p.mu.Unlock()
			if p.streak < 15 {
				return fmt.Errorf("%s: %w", p.name, p.lastErr)
			}
			return nil
		})
	}
}

// measure runs event under requests from outside and from a node. It logs the figures, and returns the failures.
func (f fixture) measure(t *testing.T, node *cluster.Node, event func()) (failures int) {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	var probes []*probe
	for _, from := range []traffic.Space{f.Outside(), node} {
		for _, address := range addresses {
			probes = append(probes, f.newProbe(t, from, address, true), f.newProbe(t, from, address, false))
		}
	}
	for _, p := range probes {
		running.Go(func() { p.run(ctx) })
	}
	settle(t, probes)
	start := time.Now()
	event()
	settle(t, probes)
	stop()
	running.Wait()
	for _, p := range probes {
		line := fmt.Sprintf("%-42s longest gap %.2f s, %d of %d failed", p.name, p.gap.Seconds(), p.failures, p.requests)
		if p.failures > 0 {
			line += fmt.Sprintf(", the last after %.2f s: %v", p.failedAt.Sub(start).Seconds(), p.lastErr)
		}
		t.Log(line)
		failures += p.failures
	}
	return failures
}
