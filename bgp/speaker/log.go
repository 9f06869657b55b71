package speaker

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"runtime/pprof"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/osrg/gobgp/v3/pkg/log"
	"github.com/osrg/gobgp/v3/pkg/server"

	"github.com/causeway-net/causeway/bgp/child"
	"github.com/causeway-net/causeway/bgp/gobgp/erratum"
)

// bgpLog is GoBGP's logger: slog lines for the agent, and the place where goroutines that work
// on a peer's bytes get that peer's label (see label).
type bgpLog struct {
	slog    *slog.Logger
	handler slog.Handler
	limiter burstLimiter
	level   *slog.LevelVar
	failed  chan string // Fatal of the gRPC listener
	// observe is called with each Debug and Info line, in the goroutine that logs it. It may be nil.
	observe func(msg string, f log.Fields)

	mu     sync.Mutex
	labels map[string]context.Context // by peer; see label
}

func newLog(w io.Writer, level slog.Level) *bgpLog {
	l := &bgpLog{level: new(slog.LevelVar), failed: make(chan string, 1), labels: map[string]context.Context{}}
	l.level.Set(level)
	l.handler = slog.NewJSONHandler(w, &slog.HandlerOptions{Level: l.level})
	l.limiter = burstLimiter{handler: l.handler, bursts: map[lineKind]*burst{}}
	l.slog = slog.New(l.handler)
	return l
}

// listenFailed is what GoBGP says, fatally, when its gRPC listener cannot be opened.
const listenFailed = "failed to listen grpc port"

// Panic is GoBGP's word for a state that cannot be; the report that follows is the evidence.
func (l *bgpLog) Panic(msg string, f log.Fields) { panic(describe(msg, f)) }

// Fatal ends the process as GoBGP expects, but not in silence: the panic leaves a report. Two
// are no reason to end it: a bad set in SetPolicies, which GoBGP also answers with an error,
// and the gRPC listener, whose failure Run reports.
func (l *bgpLog) Fatal(msg string, f log.Fields) {
	switch msg {
	case "failed to create routing policy":
		l.emit(slog.LevelError, msg, f)
	case listenFailed:
		l.emit(slog.LevelError, msg, f)
		select {
		case l.failed <- describe(msg, f):
		default:
		}
	default:
		panic(describe(msg, f))
	}
}

func (l *bgpLog) Error(msg string, f log.Fields) { l.emit(slog.LevelError, msg, f) }

func (l *bgpLog) Info(msg string, f log.Fields) {
	if l.observe != nil {
		l.observe(msg, f)
	}
	l.emit(slog.LevelInfo, msg, f)
}

// nothingToWithdraw is no fault: GoBGP makes a withdrawal of each route that the import policy refuses, and says
// this where the prefix has another path (v3.37.0, server.propagateUpdate), as from a second ToR.
const nothingToWithdraw = "No matching path for withdraw found, may be path was not installed into table"

func (l *bgpLog) Warn(msg string, f log.Fields) {
	level := slog.LevelWarn
	if msg == nothingToWithdraw {
		level = slog.LevelDebug
	}
	l.emit(level, msg, f)
}

func (l *bgpLog) Debug(msg string, f log.Fields) {
	l.label(msg, f)
	if l.observe != nil {
		l.observe(msg, f)
	}
	l.emit(slog.LevelDebug, msg, f)
}

func (l *bgpLog) SetLevel(level log.LogLevel) {
	switch {
	case level <= log.ErrorLevel:
		l.level.Set(slog.LevelError)
	case level == log.WarnLevel:
		l.level.Set(slog.LevelWarn)
	case level == log.InfoLevel:
		l.level.Set(slog.LevelInfo)
	default:
		l.level.Set(slog.LevelDebug)
	}
}

// GetLevel returns a level above all, because label and observe need the Debug lines. It is not a real level, because
// GoBGP's SetLogLevel skips a level that is already set.
func (l *bgpLog) GetLevel() log.LogLevel { return log.TraceLevel + 1 }

// label names the peer whose bytes the calling goroutine works on from here. GoBGP tells of two
// moments on its server goroutine: "state changed", after which it starts the goroutines that
// read from the peer in the new state and which inherit the label, and "received update". Should
// the words change, labels are missing and nothing else: the agent has a second witness.
func (l *bgpLog) label(msg string, f log.Fields) {
	if msg != "state changed" && msg != "received update" {
		return
	}
	key, ok := f["Key"].(string)
	if !ok {
		return
	}
	l.mu.Lock()
	ctx, ok := l.labels[key]
	if !ok {
		if len(l.labels) >= maxLabels {
			clear(l.labels)
		}
		ctx = pprof.WithLabels(context.Background(), pprof.Labels(child.PeerLabel, key))
		l.labels[key] = ctx
	}
	l.mu.Unlock()
	pprof.SetGoroutineLabels(ctx)
}

// maxLabels bounds the labels kept ready. Dynamic neighbours come from any address of a range.
const maxLabels = 1024

// afterwards takes the label off the server goroutine when it is done with one thing.
type afterwards struct {
	limits *erratum.PrefixLimits
}

func (a afterwards) Observe(op server.FSMOperation, took, waited time.Duration) {
	pprof.SetGoroutineLabels(context.Background())
	a.limits.Observe(op, took, waited)
}

// emit writes one line. GoBGP's fields come as a map; they are written in one order.
func (l *bgpLog) emit(level slog.Level, msg string, f log.Fields) {
	ctx := context.Background()
	if !l.handler.Enabled(ctx, level) {
		return
	}
	r := slog.NewRecord(time.Now(), level, msg, 0)
	r.AddAttrs(attrs(f)...)
	if level < slog.LevelInfo {
		_ = l.handler.Handle(ctx, r)
		return
	}
	kind := lineKind{msg: msg}
	// One peer's warnings must not suppress another's. GoBGP logs connections from unknown addresses at the level Info.
	if level >= slog.LevelWarn && f["Topic"] == "Peer" {
		kind.peer, _ = f["Key"].(string)
	}
	l.limiter.write(kind, r)
}

func attrs(f log.Fields) []slog.Attr {
	out := make([]slog.Attr, 0, len(f))
	for k, v := range f {
		switch {
		case k == log.FieldFacility:
			continue
		case k == "Key" && f["Topic"] == "Peer":
			k = "peer"
		case k == "Err":
			k = "error"
		}
		out = append(out, slog.Any(strings.ToLower(k), plain(v)))
	}
	slices.SortFunc(out, func(a, b slog.Attr) int { return strings.Compare(a.Key, b.Key) })
	return out
}

// maxValue limits a field's text in characters. The agent does not parse a line of over 64 KiB (bgp/child).
const maxValue = 4096

// plain makes text of what JSON would render as something else or not at all. fmt takes care of
// Stringers that are nil pointers, which GoBGP passes.
func plain(v any) any {
	switch v := v.(type) {
	case nil, bool, int, int8, int16, int32, int64, uint, uint8, uint16, uint32, uint64:
		return v
	}
	return fmt.Sprintf("%.*s", maxValue, fmt.Sprint(v))
}

func describe(msg string, f log.Fields) string {
	var b strings.Builder
	b.WriteString(msg)
	for _, a := range attrs(f) {
		fmt.Fprintf(&b, " %s=%v", a.Key, a.Value)
	}
	return b.String()
}
