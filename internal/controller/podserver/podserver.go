// Package podserver serves all pods to the agents of a large cluster (internal/datastore/podstream).
//
// It runs on every controller replica, leader or not, so a lost Lease interrupts no stream. Agents depend on it only for
// efficiency: without a current replica they watch the pods themselves.
package podserver

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/tools/cache"

	"github.com/causeway-net/causeway/internal/controller"
	"github.com/causeway-net/causeway/internal/datastore/announce"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/datastore/nodeshard"
	"github.com/causeway-net/causeway/internal/datastore/podstream"
)

const (
	// DefaultMinNodes is the default of --pod-stream-min-nodes. In a smaller cluster the agents' watches cost little.
	DefaultMinNodes = 50
	// checkInterval is how often the cached inputs are compared with the running server.
	checkInterval = 500 * time.Millisecond
	// maxStartup limits how long a new replica is unready because it has not read the pods.
	maxStartup = 3 * time.Minute
	// cacheTimeout is how long a new replica is unready because it has not read the size of the cluster or the key.
	cacheTimeout = 30 * time.Second
)

// Options are the values of the flags.
type Options struct {
	Address  string // to listen on and to publish; empty: disabled
	MinNodes int    // the replica serves from this number of nodes, until there are fewer than half as many
}

// Check returns an error that names the invalid flag.
func (o Options) Check() error {
	if o.MinNodes < 0 {
		return fmt.Errorf("--pod-stream-min-nodes %d: want 0 or more", o.MinNodes)
	}
	if o.Address == "" {
		return nil
	}
	if a := o.addrPort(); !a.IsValid() || a.Addr().IsUnspecified() {
		return fmt.Errorf("--pod-stream-address %q: want an IP address of this host that the nodes can reach and a port, such as 192.0.2.1:5473", o.Address)
	}
	return nil
}

// addrPort returns Address, or the zero value if it is malformed.
func (o Options) addrPort() netip.AddrPort {
	host, port, _ := net.SplitHostPort(o.Address) // unlike netip, it accepts an IPv4 address in brackets
	a, _ := netip.ParseAddrPort(net.JoinHostPort(host, port))
	return a
}

// Service implements controller.Service.
type Service struct {
	options   Options
	clients   *kubeapi.Clients
	namespace string
	log       *slog.Logger
	created   time.Time

	started atomic.Bool // the replica is published, or it does not serve
	server  atomic.Pointer[podstream.Server]
	// addressErr is set while the replica should serve and has no address.
	addressErr atomic.Pointer[error]
}

// New returns a Service. namespace is that of the Secret announce.SecretName.
func New(o Options, clients *kubeapi.Clients, namespace string, log *slog.Logger) *Service {
	return &Service{options: o, clients: clients, namespace: namespace, log: log.With("component", "pod stream"), created: time.Now()}
}

func (s *Service) String() string { return "pod stream" }

// Ready delays a rolling update until this replica can take over the agents of the next one. It also fails while the
// replica has no address.
func (s *Service) Ready() error {
	if err := s.addressErr.Load(); err != nil {
		return *err
	}
	if s.options.Address == "" || s.started.Load() || time.Since(s.created) > maxStartup {
		return nil
	}
	return errors.New("the pod stream is starting")
}

var (
	descAgents  = controller.NewDesc("controller_pod_stream_connections", "Connections on which agents receive pods from this replica.")
	descCurrent = controller.NewDesc("controller_pod_stream_current", "1 while the API server confirms the pods that this replica serves.")
)

// Collect sends the metrics of a replica that serves.
func (s *Service) Collect(ch chan<- prometheus.Metric) {
	if server := s.server.Load(); server != nil {
		ch <- controller.Gauge(descAgents, float64(server.Agents()))
		ch <- controller.BoolGauge(descCurrent, server.Pods.State() == podstream.Current)
	}
}

// Run serves while the cluster is large, until ctx is cancelled.
func (s *Service) Run(ctx context.Context) error {
	if s.options.Address == "" {
		<-ctx.Done()
		return nil
	}
	var running sync.WaitGroup
	defer running.Wait()
	shards := newShardCache(s.clients, s.log)
	running.Go(func() { shards.RunWithContext(ctx) })
	for tick(ctx) {
		if nodes, ok := shards.nodes(); ok && nodes >= s.options.MinNodes {
			s.serveLargeCluster(ctx, shards)
		} else if shards.HasSynced() || time.Since(s.created) > cacheTimeout {
			s.started.Store(true)
		}
	}
	return nil
}

// tick waits for checkInterval. It returns false if ctx is cancelled.
func tick(ctx context.Context) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(checkInterval):
		return true
	}
}

// serveLargeCluster reads and serves the pods until the cluster has shrunk.
func (s *Service) serveLargeCluster(ctx context.Context, shards shardCache) {
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	public, private, _ := ed25519.GenerateKey(nil) // never fails
	server := &podstream.Server{Pods: podstream.NewLog(), Key: private, Log: s.log}
	s.server.Store(server)
	defer s.server.Store(nil)
	secrets := controller.NewQuietInformer(s.log, &corev1.Secret{}, nil, kubeapi.Named(s.clients.Core.CoreV1().Secrets(s.namespace), announce.SecretName))
	running.Go(func() { secrets.RunWithContext(ctx) })
	running.Go(func() { server.Pods.Run(ctx) })
	running.Go(func() { (&reader{clients: s.clients, pods: server.Pods, log: s.log}).run(ctx) })

	addresses := &addressChooser{configured: s.options.addrPort(), shards: shards, log: s.log}
	defer s.addressErr.Store(nil)
	l := &listener{server: server}
	defer l.close()
	r := &registration{shards: shards, key: public}
	defer func() {
		if err := r.withdraw(ctx); err != nil {
			s.log.Warn("cannot remove this replica from the NodeShard "+nodeshard.ReplicasName, "error", err)
		}
	}()
	for logged := ""; tick(ctx); {
		if nodes, ok := shards.nodes(); ok && 2*nodes < s.options.MinNodes {
			s.log.Info("stopped serving the pods, because the cluster is small", "nodes", nodes)
			return
		}
		err := s.updateListener(ctx, l, addresses, secrets)
		lasting := err != nil
		if err = errors.Join(err, r.update(ctx, l.bound)); err == nil {
			logged = ""
		} else if err.Error() != logged && ctx.Err() == nil {
			logged = err.Error()
			s.log.Warn("cannot serve the pods; agents use another replica or watch all pods", "error", err)
		}
		if lasting || apierrors.IsForbidden(err) || apierrors.IsInvalid(err) || r.published && server.Pods.State() == podstream.Current {
			s.started.Store(true)
		}
	}
}

// updateListener listens on the current address with the current key of the agents. A change of either closes all
// connections. The last key stays while the Secret is missing, as it does in the agents.
func (s *Service) updateListener(ctx context.Context, l *listener, addresses *addressChooser, secrets cache.SharedIndexInformer) error {
	address, err := addresses.choose()
	if address != l.address {
		l.close()
	}
	if err != nil {
		s.addressErr.Store(&err)
		return err
	}
	s.addressErr.Store(nil)

	name := s.namespace + "/" + announce.SecretName
	secret := controller.Cached[corev1.Secret](secrets, name)
	switch {
	case secret == nil && l.bound == "" && time.Since(s.created) > cacheTimeout:
		return fmt.Errorf("the Secret %s was not read; apply the RBAC of this release", name)
	case secret == nil || l.bound != "" && bytes.Equal(secret.Data[announce.SecretKey], l.secret):
		return nil
	}
	l.close()
	if len(secret.Data[announce.SecretKey]) < announce.MinKey {
		return fmt.Errorf("the Secret %s has no key of %d bytes or more; delete it to generate one", name, announce.MinKey)
	}
	if err := l.open(ctx, address, secret.Data[announce.SecretKey]); err != nil {
		return fmt.Errorf("%w; free the port, or change --pod-stream-address", err)
	}
	s.log.Info("serving the pods to the agents", "address", l.bound)
	return nil
}
