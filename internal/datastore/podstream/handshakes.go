package podstream

import (
	"container/list"
	"errors"
	"log/slog"
	"net"
	"sync"
	"time"
)

const (
	// maxHandshakesPerSource limits the unauthenticated connections of one address. Agents may share one behind NAT.
	maxHandshakesPerSource = 256
	// maxHandshakes limits the descriptors and the memory of all unauthenticated connections.
	maxHandshakes = 4096
	// failureLogInterval is the shortest time between two warnings. Any host that reaches the port can cause them.
	failureLogInterval = time.Minute
)

// handshakes tracks the connections that are not authenticated yet.
type handshakes struct {
	mu       sync.Mutex
	pending  list.List // of net.Conn, oldest first
	bySource map[string]int

	failures int // since the last warning
	warnedAt time.Time
}

// begin admits a connection. The caller calls end after the handshake, unless err is set.
//
// At maxHandshakes the oldest connection is closed. Refusing the new one would let silent connections lock the agents out.
func (h *handshakes) begin(conn net.Conn) (end func(), err error) {
	source, _, _ := net.SplitHostPort(conn.RemoteAddr().String())
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.bySource[source] >= maxHandshakesPerSource {
		return nil, errors.New("too many unfinished handshakes from this address")
	}
	if h.pending.Len() >= maxHandshakes {
		oldest := h.pending.Remove(h.pending.Front())
		oldest.(net.Conn).Close()
	}
	if h.bySource == nil {
		h.bySource = map[string]int{}
	}
	h.bySource[source]++
	entry := h.pending.PushBack(conn)
	return func() { h.end(source, entry) }, nil
}

func (h *handshakes) end(source string, entry *list.Element) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.pending.Remove(entry) // does nothing if begin has removed it
	h.bySource[source]--
	if h.bySource[source] == 0 {
		delete(h.bySource, source)
	}
}

// logFailure counts a failed handshake, and logs a warning once in each failureLogInterval.
func (h *handshakes) logFailure(log *slog.Logger, peer net.Addr, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.failures++
	if time.Since(h.warnedAt) < failureLogInterval {
		return
	}
	log.Warn("a client of the pod stream was not authenticated", "peer", peer, "error", err, "failures", h.failures)
	h.failures = 0
	h.warnedAt = time.Now()
}
