package dnspolicy

import (
	"cmp"
	"context"
	"errors"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/causeway-net/causeway/felix/features/dnspolicy/capture"
	"github.com/causeway-net/causeway/felix/features/dnspolicy/parser"
)

const (
	heartbeatInterval = capture.HeartbeatTimeout / 4
	// Queries wait for the next answer, which saves a round trip to the parser. These limits end the wait.
	maxWaitingPackets = 256
	maxWaitingBytes   = 256 << 10
)

// reader passes the captured packets to the parser, and releases every answer.
type reader struct {
	l       *Learner
	socket  *capture.Socket
	parser  *parser.Process
	holder  *holder
	stopped atomic.Bool
	running sync.WaitGroup
	ended   chan struct{}
	err     error // the first failure; after it packets are released unparsed

	// The batch for the parser.
	packets []capture.Packet
	input   []parser.Packet
	data    []byte
	answers int
}

// openReader opens the socket and starts the parser. The caller must call start, whose goroutine closes both.
func openReader(ctx context.Context, l *Learner) (*reader, error) {
	socket, err := capture.Open(ctx)
	if err != nil {
		return nil, err
	}
	child, err := parser.Start(l.log)
	if err != nil {
		socket.Close()
		return nil, err
	}
	return &reader{l: l, socket: socket, parser: child, holder: newHolder(l, socket.Release), ended: make(chan struct{})}, nil
}

// start runs the reader until stop or a failure.
func (r *reader) start() {
	r.running.Go(func() {
		stopWriters := r.holder.start()
		r.run()
		r.drain()
		r.socket.Close()
		r.parser.Close()
		stopWriters()
		close(r.ended)
		r.l.loop.Poke() // after a failure, the next pass finds ended closed and replaces the reader
	})
}

// stop ends the reader without losing an answer, and returns its failure.
func (r *reader) stop() error {
	r.stopped.Store(true)
	r.socket.SetDeadline(time.Now())
	r.running.Wait()
	return r.err
}

// run also sends the heartbeats, so they end if the reader blocks for any reason. They also end while it is too far
// behind, because each heartbeat waits for the packets from before the previous one.
func (r *reader) run() {
	r.socket.SetDeadline(time.Now().Add(heartbeatInterval))
	r.l.setBeat(time.Now())
	for r.err == nil && !r.stopped.Load() {
		switch err := r.socket.Receive(r.add); {
		case errors.Is(err, os.ErrDeadlineExceeded):
			r.process() // also detects the death of the parser
			next := r.l.heartbeat(capture.Heartbeat)
			r.socket.SetDeadline(next)
			r.err = cmp.Or(r.err, r.socket.MarkBacklog())
		case errors.Is(err, capture.ErrOverrun):
			r.l.overrun()
		default:
			r.err = err
		}
		if r.batchDue() {
			r.process()
		}
	}
	if r.err != nil {
		r.l.interrupted(r.err)
	}
}

// batchDue reports whether the batch must go to the parser now.
func (r *reader) batchDue() bool {
	return r.answers > 0 || len(r.packets) >= maxWaitingPackets || len(r.data) >= maxWaitingBytes
}

// drain releases all queued answers, because the kernel drops them when the socket closes.
func (r *reader) drain() {
	err := r.socket.Bypass()
	for err == nil || errors.Is(err, capture.ErrOverrun) {
		err = r.socket.ReceiveNow(r.add)
		r.process()
	}
	r.holder.close()
}

func (r *reader) add(p capture.Packet) {
	switch p.Kind {
	case capture.Untrusted:
		r.l.noteUntrusted(&p)
		return
	case capture.Answer:
		r.answers++
	}
	// The socket reuses its buffer, and a query stays in the batch until the next answer.
	start := len(r.data)
	r.data = append(r.data, p.Data...)
	p.Data = r.data[start:]
	r.packets = append(r.packets, p)
	r.input = append(r.input, parser.Packet{Query: p.Kind == capture.Query, Link: p.Link, Data: p.Data})
}

// process parses the batch, releases or holds each of its answers, and empties it.
func (r *reader) process() {
	var result parser.Result
	if r.err == nil {
		result, r.err = r.parser.Parse(r.input)
	}
	if r.answers > 0 {
		v := r.l.learn(r.packets, result, time.Now())
		r.holder.add(v.held)
		r.err = cmp.Or(r.err, r.socket.Release(v.ready))
		for _, p := range v.closing {
			r.err = cmp.Or(r.err, r.socket.ReleaseAndClose(p))
		}
	}
	r.packets = r.packets[:0]
	r.input = r.input[:0]
	r.data = r.data[:0]
	r.answers = 0
}
