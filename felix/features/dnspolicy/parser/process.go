package parser

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/causeway-net/causeway/internal/process/confine"
)

// Command is the argument with which Start executes the running binary. The binary must then call Serve.
const Command = "dns-parser"

// UID is the child's user and group. It differs from the speaker's, so neither can signal or trace the other.
const UID = 65531

const (
	startTimeout = 30 * time.Second
	exitTimeout  = 50 * time.Millisecond // answers wait meanwhile
	maxStderr    = 8 << 10
)

// parseTimeout is a variable for tests.
var parseTimeout = 2 * time.Second

// Process is the child. It is not safe for concurrent use.
type Process struct {
	log                   *slog.Logger
	child                 *confine.Process
	stdin, stdout, stderr *os.File
	requests              *bufio.Writer
	replies               *bufio.Reader
	err                   error // of the first failed exchange
	exit                  *os.ProcessState
	closed                sync.Once
}

// Start starts the child and returns when it is ready.
func Start(log *slog.Logger) (*Process, error) {
	p := &Process{log: log}
	err := p.spawn()
	if err == nil {
		_, err = p.exchange(nil, startTimeout)
	}
	if err != nil {
		p.Close()
		return nil, fmt.Errorf("start the DNS parser: %w", err)
	}
	return p, nil
}

func (p *Process) spawn() error {
	files, errs := make([]*os.File, 3), make([]error, 3)
	files[0], p.stdin, errs[0] = os.Pipe()
	p.stdout, files[1], errs[1] = os.Pipe()
	p.stderr, files[2], errs[2] = os.Pipe()
	for _, f := range files {
		defer f.Close()
	}
	err := errors.Join(errs...)
	if err != nil {
		return err
	}
	p.requests, p.replies = bufio.NewWriterSize(p.stdin, bufferSize), bufio.NewReaderSize(p.stdout, bufferSize)
	cfg := confine.Config{Exe: confine.Self, Args: []string{Command}, Files: files, UID: UID, GID: UID, NewNetNS: true}
	var noNetNS error
	p.child, noNetNS = confine.Start(cfg)
	if noNetNS != nil {
		cfg.NewNetNS = false
		p.child, err = confine.Start(cfg)
		if err != nil {
			return err
		}
		p.log.Warn("the DNS parser runs without its own network namespace", "reason", noNetNS)
	}
	if p.child.NoLandlock != nil {
		p.log.Warn("the DNS parser runs without a Landlock sandbox", "reason", p.child.NoLandlock)
	}
	return nil
}

// Parse processes up to MaxBatch packets in order. An empty batch checks that the child responds. The result is sorted
// by packet, and a packet has at most one Rejection. Once the child has failed or taken more than 2 s, all calls fail.
func (p *Process) Parse(packets []Packet) (Result, error) {
	if len(packets) > MaxBatch {
		return Result{}, fmt.Errorf("DNS parser: %d packets, the limit is %d", len(packets), MaxBatch)
	}
	var result Result
	if p.err == nil {
		result, p.err = p.exchange(packets, parseTimeout)
	}
	if p.err != nil {
		return Result{}, fmt.Errorf("DNS parser: %w", p.err)
	}
	return result, nil
}

func (p *Process) exchange(packets []Packet, timeout time.Duration) (Result, error) {
	deadline := time.Now().Add(timeout)
	if err := errors.Join(p.stdin.SetDeadline(deadline), p.stdout.SetDeadline(deadline)); err != nil {
		return Result{}, err
	}
	var result Result
	err := writeRequest(p.requests, packets)
	if err == nil {
		result, err = readReply(p.replies, packets)
	}
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded):
		err = fmt.Errorf("no reply within %s", timeout)
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, syscall.EPIPE):
		err = fmt.Errorf("the process has exited (%s)", p.awaitExit(exitTimeout))
	}
	return result, err
}

// awaitExit returns the child's exit status.
func (p *Process) awaitExit(timeout time.Duration) string {
	if p.exit == nil {
		select {
		case p.exit = <-p.child.Ended:
		case <-time.After(timeout):
			return "status unknown"
		}
	}
	return p.exit.String()
}

// Close kills the child, waits for its exit, and logs its error output.
func (p *Process) Close() {
	p.closed.Do(func() {
		p.err = os.ErrClosed
		defer p.stderr.Close()
		p.stdin.Close() // ends the child also if the agent lacks CAP_KILL
		p.stdout.Close()
		if p.child == nil {
			return
		}
		_ = p.child.Kill()
		p.awaitExit(parseTimeout)
		_ = p.stderr.SetDeadline(time.Now().Add(time.Second))
		if text, _ := io.ReadAll(io.LimitReader(p.stderr, maxStderr)); len(text) > 0 {
			p.log.Error("the DNS parser has failed", "stderr", string(text))
		}
	})
}
