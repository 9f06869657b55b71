package realtime

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"sync/atomic"
	"time"
)

const (
	maxQueuedLines = 4096
	// flushTimeout limits the wait for a blocked log at exit. systemd starts the next process only after this one.
	flushTimeout = 100 * time.Millisecond
)

// logQueue is a writer that never blocks. It counts the lines that exceed its capacity.
type logQueue struct {
	lines   chan []byte
	dropped atomic.Int64
}

func (q *logQueue) Write(line []byte) (int, error) {
	select {
	case q.lines <- bytes.Clone(line):
	default:
		q.dropped.Add(1)
	}
	return len(line), nil
}

// copyTo writes the lines to out until ctx is cancelled and the queue is empty.
func (q *logQueue) copyTo(ctx context.Context, out io.Writer) {
	for ctx.Err() == nil || len(q.lines) > 0 {
		select {
		case line := <-q.lines:
			_, _ = out.Write(line) // slog ignores write errors too
		case <-ctx.Done():
		}
		if n := q.dropped.Swap(0); n > 0 {
			slog.New(slog.NewJSONHandler(out, nil)).Warn("the log was blocked; lines were dropped", "count", n)
		}
	}
}

// WithLog calls run with a JSON logger that writes to out in the background, and returns run's error.
func WithLog(out io.Writer, level slog.Level, run func(*slog.Logger) error) error {
	queue, flushed := &logQueue{lines: make(chan []byte, maxQueuedLines)}, make(chan struct{})
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		defer close(flushed)
		queue.copyTo(ctx, out)
	}()
	err := run(slog.New(slog.NewJSONHandler(queue, &slog.HandlerOptions{Level: level})))
	cancel()
	select {
	case <-flushed:
	case <-time.After(flushTimeout):
	}
	return err
}
