package status

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/reconcile"
)

// Exporter serves /metrics on the address in the FelixConfiguration. An address that is unavailable is reported and
// retried, and does not stop the agent (I6).
type Exporter struct {
	flag string
	loop *reconcile.Loop

	// These fields belong to the loop.
	handler http.Handler
	server  *http.Server // nil without a listener
	serving sync.WaitGroup

	mu   sync.Mutex
	want model.Metrics
	err  error
}

// NewExporter returns an Exporter for Config.Exporter. flag is Config.Metrics. If that is set, the Exporter opens no listener.
func NewExporter(log *slog.Logger, flag string) *Exporter {
	e := &Exporter{flag: flag}
	e.loop = (&reconcile.Loop{Name: "metrics", Log: log, Apply: e.apply}).Init()
	return e
}

// Set applies a snapshot. It does not block.
func (e *Exporter) Set(snap *model.Snapshot) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.want != snap.Felix.Metrics {
		e.want = snap.Felix.Metrics
		e.loop.Poke()
	}
}

// Err returns why the configured address is not served, or nil.
func (e *Exporter) Err() error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.flag != "" && e.want.Address != "" && port(e.flag) != port(e.want.Address) {
		return fmt.Errorf("FelixConfiguration: --metrics-address %s overrides prometheusMetricsPort %s: use one port, or remove the flag", e.flag, port(e.want.Address))
	}
	return e.err
}

func port(address string) string {
	_, p, _ := net.SplitHostPort(address) // both sources validate their addresses
	return p
}

// settings returns the defaults if e is nil.
func (e *Exporter) settings() model.Metrics {
	if e == nil {
		return model.Metrics{}
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.want
}

// start serves handler until stop is called.
func (e *Exporter) start(ctx context.Context, handler http.Handler) (stop func()) {
	e.handler = handler
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() { _ = e.loop.Run(ctx) }) // it returns no error
	return func() {
		cancel()
		running.Wait()
		e.closeListener()
	}
}

func (e *Exporter) apply(ctx context.Context, _ bool) (err error) {
	address := e.settings().Address
	if e.flag != "" || e.server != nil && e.server.Addr == address {
		return nil
	}
	if e.closeListener(); address != "" {
		err = e.listen(ctx, address)
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.err = err
	return err
}

func (e *Exporter) listen(ctx context.Context, address string) error {
	l, err := new(net.ListenConfig).Listen(ctx, "tcp", address)
	if err != nil {
		return fmt.Errorf("FelixConfiguration: metrics are not served: %w; change prometheusMetricsHost or prometheusMetricsPort", err)
	}
	server := httpServer(e.handler)
	server.Addr, e.server = address, server
	e.serving.Go(func() { _ = server.Serve(l) }) // it retries temporary errors until Close
	return nil
}

func (e *Exporter) closeListener() {
	if e.server != nil {
		e.server.Close()
		e.serving.Wait()
		e.server = nil
	}
}

// optional is a collector that can be switched off.
type optional struct {
	prometheus.Collector
	enabled func() bool
}

func (o optional) Collect(to chan<- prometheus.Metric) {
	if o.enabled() {
		o.Collector.Collect(to)
	}
}
