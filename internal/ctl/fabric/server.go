package fabric

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"embed"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/causeway-net/causeway/internal/ctl/fleet"
	"github.com/causeway-net/causeway/internal/explain"
	"github.com/causeway-net/causeway/internal/status"
)

//go:embed page
var files embed.FS

const (
	batchDelay = 100 * time.Millisecond // changes within this time are sent as one update
	linger     = 5 * time.Second        // streams stay open this long after the last client, for page reloads
	queueSize  = 16                     // updates queued for a client before it is disconnected
)

// Server serves the page to clients that present its token.
type Server struct {
	// Map serves the data of the service map below /flows/. It is optional, and must be set before Serve.
	Map http.Handler

	fleet *fleet.Fleet
	rack  string
	token string

	mu      sync.Mutex
	state   *State // nil while no client is connected
	stop    func() // closes the streams to the agents
	readers map[chan []byte]struct{}
}

// NewServer returns a Server. Nodes are grouped by the value of the label rack.
func NewServer(f *fleet.Fleet, rack string) *Server {
	return &Server{fleet: f, rack: rack, token: rand.Text(), readers: map[chan []byte]struct{}{}}
}

// Serve serves the page until ctx is cancelled. It first calls onListen with the URL, which includes the token.
func (s *Server) Serve(ctx context.Context, l net.Listener, onListen func(url string)) error {
	srv := &http.Server{Handler: s.guard(s.routes()), ReadHeaderTimeout: 5 * time.Second, BaseContext: func(net.Listener) context.Context { return ctx }}
	defer context.AfterFunc(ctx, func() { srv.Close() })()
	defer s.stopFollowing()
	onListen(fmt.Sprintf("http://%s/?token=%s", l.Addr(), s.token))
	if err := srv.Serve(l); ctx.Err() == nil {
		return err
	}
	return nil
}

func (s *Server) routes() http.Handler {
	page, err := fs.Sub(files, "page")
	if err != nil {
		panic(err) // cannot happen: the directory is embedded
	}
	mux := http.NewServeMux()
	mux.Handle("GET /", http.FileServerFS(page))
	mux.HandleFunc("GET /events", s.events)
	mux.HandleFunc("GET /explain", s.explain)
	mux.HandleFunc("GET /find", s.find)
	if s.Map != nil {
		mux.Handle("GET /flows/", s.Map)
	}
	return mux
}

// guard requires the token, first from the printed URL and then from a cookie. It rejects requests by other pages in
// the same browser: the Host check stops DNS rebinding, and Sec-Fetch-Site stops pages on other local ports.
func (s *Server) guard(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("Content-Security-Policy", "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'")
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Referrer-Policy", "no-referrer")
		h.Set("Cross-Origin-Resource-Policy", "same-origin")
		h.Set("Cache-Control", "no-store")
		_, port, _ := net.SplitHostPort(r.Host)
		name := "causeway-" + port // cookies are not scoped by port
		host := strings.Trim(strings.TrimSuffix(r.Host, ":"+port), "[]")
		if !slices.Contains([]string{"127.0.0.1", "::1", "localhost"}, host) {
			http.Error(w, "the host in the URL must be 127.0.0.1, ::1 or localhost", http.StatusForbidden)
			return
		}
		if r.URL.Path == "/" && s.validToken(r.URL.Query().Get("token")) {
			http.SetCookie(w, &http.Cookie{Name: name, Value: s.token, Path: "/", HttpOnly: true, SameSite: http.SameSiteStrictMode})
			next.ServeHTTP(w, r)
			return
		}
		from := r.Header.Get("Sec-Fetch-Site")
		if c, err := r.Cookie(name); err != nil || !s.validToken(c.Value) || from != "" && from != "same-origin" && from != "none" {
			http.Error(w, "access token required: open the URL that causewayctl fabric printed", http.StatusForbidden)
			return
		}
		next.ServeHTTP(w, r)
	})
}

func (s *Server) validToken(token string) bool {
	return subtle.ConstantTimeCompare([]byte(token), []byte(s.token)) == 1
}

// subscribe adds a client. The first client starts the streams to the agents.
func (s *Server) subscribe() (chan []byte, *State) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.state == nil {
		ctx, cancel := context.WithCancel(context.Background())
		state := NewState(s.rack)
		var group sync.WaitGroup
		group.Go(func() { follow(ctx, s.fleet, state) })
		group.Go(func() { compareRoutes(ctx, s.fleet, state) })
		group.Go(func() { s.broadcast(ctx, state) })
		s.state, s.stop = state, func() { cancel(); group.Wait() }
	}
	c := make(chan []byte, queueSize)
	s.readers[c] = struct{}{}
	return c, s.state
}

// unsubscribe removes a client. The streams close if there is still no client after linger.
func (s *Server) unsubscribe(c chan []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.readers, c)
	if len(s.readers) > 0 {
		return
	}
	time.AfterFunc(linger, func() {
		s.mu.Lock()
		idle := len(s.readers) == 0
		s.mu.Unlock()
		if idle {
			s.stopFollowing()
		}
	})
}

// stopFollowing closes the streams to the agents.
func (s *Server) stopFollowing() {
	s.mu.Lock()
	stop := s.stop
	s.state, s.stop = nil, nil
	s.mu.Unlock()
	if stop != nil {
		stop()
	}
}

// broadcast sends batched changes to all clients until ctx is cancelled.
func (s *Server) broadcast(ctx context.Context, state *State) {
	expiry := time.NewTicker(time.Minute)
	defer expiry.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case now := <-expiry.C:
			state.expireOutages(now)
			continue
		case <-state.changed:
		}
		if !sleep(ctx, batchDelay) {
			return
		}
		text, err := json.Marshal(state.flush())
		if err != nil {
			panic(err) // Update is always encodable
		}
		s.mu.Lock()
		for c := range s.readers {
			select {
			case c <- text:
			default: // the client is too slow; it reconnects and gets the full state
				close(c)
				delete(s.readers, c)
			}
		}
		s.mu.Unlock()
	}
}

// events sends the full state and then each change, as server-sent events.
func (s *Server) events(w http.ResponseWriter, r *http.Request) {
	c, state := s.subscribe()
	defer s.unsubscribe(c)
	w.Header().Set("Content-Type", "text/event-stream")
	text, err := json.Marshal(state.snapshot())
	if err != nil {
		panic(err) // Update is always encodable
	}
	out := http.NewResponseController(w)
	for ok := true; ok; {
		if _, err := fmt.Fprintf(w, "data: %s\n\n", text); err != nil || out.Flush() != nil {
			return
		}
		select {
		case <-r.Context().Done():
			return
		case text, ok = <-c:
		}
	}
}

func writeJSON(w http.ResponseWriter, what any) {
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(what) // fails only if the client disconnected
}

// parseConnection parses "A", "B[:PORT]" and an optional protocol.
func parseConnection(words []string) (c explain.Connection, err error) {
	if len(words) != 2 && len(words) != 3 {
		return c, errors.New("expected A B:PORT, where A and B are pods (NAMESPACE/NAME), nodes or addresses; B may be a Service or a DNS name")
	}
	c.From = words[0]
	if c.To, c.Port, err = explain.ParseTo(words[1]); err == nil && len(words) == 3 {
		c.Protocol, err = status.ParseProtocol(words[2])
	}
	return c, err
}

// explain serves the result of causewayctl explain for the query q.
func (s *Server) explain(w http.ResponseWriter, r *http.Request) {
	q, err := parseConnection(strings.Fields(r.URL.Query().Get("q")))
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), explain.Timeout)
	defer cancel()
	answers, err := explain.TraceConnection(ctx, s.fleet, q)
	if err != nil {
		http.Error(w, err.Error(), http.StatusUnprocessableEntity)
		return
	}
	out := make([]explain.Text, len(answers))
	for i, a := range answers {
		out[i] = a.Text()
	}
	writeJSON(w, out)
}

// find serves search results for autocompletion.
func (s *Server) find(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	state := s.state
	s.mu.Unlock()
	found := []Found{}
	if state != nil {
		found = state.find(r.URL.Query().Get("q"))
	}
	writeJSON(w, found)
}
