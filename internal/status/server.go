package status

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/causeway-net/causeway/internal/explain"
	"github.com/causeway-net/causeway/internal/model"
)

// Config says what a Server says, and where.
type Config struct {
	// Socket is a unix socket that root alone may use: it answers everything. Required.
	Socket string
	// Health is a TCP address (host:port) that answers /livez and /readyz alone, and
	// Metrics one that answers /metrics alone; empty: none.
	Health, Metrics string
	// Exporter applies the prometheus fields of the FelixConfiguration. The Server runs it. Optional.
	Exporter *Exporter
	// Read is what /status and /metrics show; it may take a second. Required.
	Read func() Status
	// Outline is what /outline shows; optional. It is asked every second while somebody follows.
	Outline func() Outline
	// Policy is what /policy shows, and what /metrics counts packets by, and Explain what /trace
	// does; optional: there is no policy. An error of Explain is the asker's to mend.
	Policy  func(context.Context) PolicyDetail
	Explain func(context.Context, Question) ([]Answer, error)
	// Denied is what /denied shows; optional.
	Denied func() Denied
	// DNSNames serves /dns. Optional.
	DNSNames func(DNSQuery) DNSNames
	// Service is what /service shows of a Service, by its name; optional.
	Service func(model.ServiceID) []model.ServiceRoute
	// Routes is what /routes explains; optional. An error is the asker's to mend.
	Routes func(context.Context, model.RouteQuery) (RouteList, error)
	// Hop is what /hop says of a packet; optional. An error says what could not be read.
	// Find is what /find says of a name; required with Hop. ok: somebody has it.
	Hop  func(context.Context, explain.HopRequest) (*explain.Hop, error)
	Find func(name string) (p explain.Place, ok bool)
	// Flows serves /flows. Optional.
	Flows http.Handler
	// Drain begins and ends a drain of this node; optional.
	Drain func(on bool) error
	// DrainUplink begins and ends a drain of one uplink. Optional.
	DrainUplink func(name string, on bool) error
	// ProbeLinks runs the link probes for a duration from now on, or ends such a run with 0. Optional.
	ProbeLinks func(time.Duration) error
	// RotateKeys replaces the node's private WireGuard keys; optional.
	RotateKeys func() error
	// Ready says why the agent cannot do its work, and Live why it should be started
	// anew, or nil. Both must be quick: who probes has little patience. Required.
	Ready, Live func() error
}

// Server answers /status, /outline, /policy, /denied, /dns, /service, /routes, /trace, /hop and /find (JSON), /metrics (Prometheus), and /livez,
// /readyz and /healthz,
// which is /readyz too: 200, or 503 and why. PUT and DELETE of /drain begin
// and end a drain.
type Server struct{ cfg Config }

// NewServer makes a Server.
func NewServer(cfg Config) *Server { return &Server{cfg} }

func (s *Server) String() string { return "status" }

// Run serves until ctx is cancelled. A TCP address that is taken ends it.
func (s *Server) Run(ctx context.Context) error {
	var lc net.ListenConfig
	var listeners []net.Listener
	var handlers []http.Handler
	closeAll := func() {
		for _, l := range listeners {
			l.Close()
		}
	}
	l, err := s.listenUnix()
	if err != nil {
		return err
	}
	listeners, handlers = append(listeners, l), append(handlers, s.handler())
	for _, at := range []struct {
		flag, addr string
		handler    func(*http.ServeMux)
	}{{"--health-address", s.cfg.Health, s.health}, {"--metrics-address", s.cfg.Metrics, s.metrics}} {
		if at.addr == "" {
			continue
		}
		l, err := lc.Listen(ctx, "tcp", at.addr)
		if err != nil {
			closeAll()
			return fmt.Errorf("%s %s: %w; choose another address if a different process uses this one", at.flag, at.addr, err)
		}
		mux := http.NewServeMux()
		at.handler(mux)
		listeners, handlers = append(listeners, l), append(handlers, mux)
	}
	if s.cfg.Exporter != nil {
		mux := http.NewServeMux()
		s.metrics(mux)
		defer s.cfg.Exporter.start(ctx, mux)()
	}
	ended := make(chan error, len(listeners))
	for i, l := range listeners {
		srv := httpServer(handlers[i])
		stopped := context.AfterFunc(ctx, func() { srv.Close() })
		defer stopped()
		defer srv.Close()
		go func() { ended <- srv.Serve(l) }()
	}
	for range listeners {
		if err := <-ended; !errors.Is(err, http.ErrServerClosed) {
			return err
		}
	}
	return nil
}

// httpServer returns a server that closes idle connections. A response may take seconds, because a trace reads the rules.
func httpServer(h http.Handler) *http.Server {
	return &http.Server{Handler: h, ReadHeaderTimeout: 5 * time.Second, WriteTimeout: time.Minute, IdleTimeout: time.Minute}
}

func (s *Server) listenUnix() (net.Listener, error) {
	if err := os.Remove(s.cfg.Socket); err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("remove the previous agent's socket: %w", err)
	}
	l, err := net.Listen("unix", s.cfg.Socket)
	if err != nil {
		return nil, err
	}
	if err := os.Chmod(s.cfg.Socket, 0o600); err != nil { // until here the folder's mode, 0700, keeps others out
		l.Close()
		return nil, err
	}
	return l, nil
}

func (s *Server) handler() http.Handler {
	mux := http.NewServeMux()
	s.metrics(mux)
	s.health(mux)
	mux.HandleFunc("GET /healthz", probe(s.cfg.Ready))
	mux.HandleFunc("GET /status", func(w http.ResponseWriter, _ *http.Request) {
		answer(w, s.cfg.Read())
	})
	if s.cfg.Outline != nil {
		mux.HandleFunc("GET /outline", func(w http.ResponseWriter, _ *http.Request) { answer(w, s.cfg.Outline()) })
	}
	if s.cfg.Policy != nil {
		mux.HandleFunc("GET /policy", func(w http.ResponseWriter, r *http.Request) { answer(w, s.cfg.Policy(r.Context())) })
	}
	if s.cfg.Explain != nil {
		mux.HandleFunc("GET /trace", s.explain)
	}
	if s.cfg.Denied != nil {
		mux.HandleFunc("GET /denied", s.denied)
	}
	if s.cfg.DNSNames != nil {
		mux.HandleFunc("GET /dns", s.dnsNames)
	}
	if s.cfg.Service != nil {
		mux.HandleFunc("GET /service", func(w http.ResponseWriter, r *http.Request) {
			q := r.URL.Query()
			answer(w, s.cfg.Service(model.ServiceID{Namespace: q.Get("namespace"), Name: q.Get("name")}))
		})
	}
	if s.cfg.Routes != nil {
		mux.HandleFunc("GET /routes", s.routes)
	}
	if s.cfg.Hop != nil {
		mux.HandleFunc("GET /hop", s.hop)
		mux.HandleFunc("GET /find", s.find)
	}
	if s.cfg.Flows != nil {
		mux.Handle("GET /flows", s.cfg.Flows)
	}
	if s.cfg.Drain != nil {
		mux.HandleFunc("PUT /drain", s.drain)
		mux.HandleFunc("DELETE /drain", s.drain)
	}
	if s.cfg.DrainUplink != nil {
		mux.HandleFunc("PUT /drain-uplink", s.drainUplink)
		mux.HandleFunc("DELETE /drain-uplink", s.drainUplink)
	}
	if s.cfg.ProbeLinks != nil {
		mux.HandleFunc("PUT /link-probes", s.probeLinks)
	}
	if s.cfg.RotateKeys != nil {
		mux.HandleFunc("POST /wireguard/rotate", s.rotateKeys)
	}
	return mux
}

func answer(w http.ResponseWriter, what any) {
	w.Header().Set("Content-Type", "application/json")
	json.NewEncoder(w).Encode(what) // the other end is gone if this fails
}

func (s *Server) explain(w http.ResponseWriter, r *http.Request) {
	q, err := ParseQuestion(r.URL.Query())
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	answers, err := s.cfg.Explain(r.Context(), q)
	if err != nil {
		http.Error(w, err.Error(), http.StatusUnprocessableEntity)
		return
	}
	answer(w, answers)
}

func (s *Server) metrics(mux *http.ServeMux) {
	reg := prometheus.NewRegistry()
	reg.MustRegister(collector{s.cfg.Read, s.cfg.Policy},
		optional{collectors.NewGoCollector(), func() bool { return !s.cfg.Exporter.settings().NoGo }},
		optional{collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}), func() bool { return !s.cfg.Exporter.settings().NoProcess }})
	mux.Handle("GET /metrics", promhttp.HandlerFor(reg, promhttp.HandlerOpts{}))
}

func (s *Server) health(mux *http.ServeMux) {
	mux.HandleFunc("GET /readyz", probe(s.cfg.Ready))
	mux.HandleFunc("GET /livez", probe(s.cfg.Live))
}

func probe(why func() error) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		if err := why(); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		fmt.Fprintln(w, "ok")
	}
}

// Fetch asks the agent behind socket for its status.
func Fetch(ctx context.Context, socket string) (st Status, err error) {
	return st, ask(ctx, socket, "/status", nil, &st)
}

// FetchPolicy asks the agent behind socket which policies are in force.
func FetchPolicy(ctx context.Context, socket string) (d PolicyDetail, err error) {
	return d, ask(ctx, socket, "/policy", nil, &d)
}

// FetchService asks the agent behind socket who announces the addresses of a Service.
func FetchService(ctx context.Context, socket string, id model.ServiceID) (routes []model.ServiceRoute, err error) {
	return routes, ask(ctx, socket, "/service", url.Values{"namespace": {id.Namespace}, "name": {id.Name}}, &routes)
}

// Trace asks the agent behind socket what becomes of a connection; v is as ParseQuestion has it.
func Trace(ctx context.Context, socket string, v url.Values) (answers []Answer, err error) {
	return answers, ask(ctx, socket, "/trace", v, &answers)
}

// Copy writes what the agent behind socket answers at a path, as it is. The path may have a query.
func Copy(ctx context.Context, socket, path string, to io.Writer) error {
	u, err := url.Parse(path)
	if err != nil {
		return err
	}
	return get(ctx, socket, http.MethodGet, u.Path, u.Query(), func(body io.Reader) error {
		_, err := io.Copy(to, body)
		return err
	})
}

var errOtherVersion = errors.New("it runs a different version")

// maxReason bounds what is read of a refusal, in bytes.
const maxReason = 4096

func ask(ctx context.Context, socket, path string, v url.Values, into any) error {
	return request(ctx, socket, http.MethodGet, path, v, into)
}

func request(ctx context.Context, socket, method, path string, v url.Values, into any) error {
	return get(ctx, socket, method, path, v, func(body io.Reader) error { return json.NewDecoder(body).Decode(into) })
}

// get has read take the answer.
func get(ctx context.Context, socket, method, path string, v url.Values, read func(io.Reader) error) error {
	client := http.Client{Transport: &http.Transport{
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", socket)
		},
		DisableKeepAlives: true,
	}}
	u := url.URL{Scheme: "http", Host: "agent", Path: path, RawQuery: v.Encode()}
	req, err := http.NewRequestWithContext(ctx, method, u.String(), nil)
	if err != nil {
		return err
	}
	res, err := client.Do(req)
	if err != nil {
		return fmt.Errorf("no agent answers at %s: %w", socket, err)
	}
	defer res.Body.Close()
	switch res.StatusCode {
	case http.StatusOK:
	case http.StatusBadRequest, http.StatusUnprocessableEntity:
		why, _ := io.ReadAll(io.LimitReader(res.Body, maxReason))
		return errors.New(strings.TrimSpace(string(why)))
	case http.StatusNotFound:
		return fmt.Errorf("the agent at %s does not support %s: %w", socket, path, errOtherVersion)
	default:
		return fmt.Errorf("the agent at %s responded to %s with %s", socket, path, res.Status)
	}
	if err := read(res.Body); err != nil {
		return fmt.Errorf("read the response of the agent at %s: %w", socket, err)
	}
	return nil
}
