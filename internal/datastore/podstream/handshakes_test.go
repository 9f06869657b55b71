package podstream

import (
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// connFrom is a connection with another source address.
type connFrom struct {
	net.Conn
	source net.IP
}

func (c connFrom) RemoteAddr() net.Addr { return &net.TCPAddr{IP: c.source, Port: 1} }

func TestHandshakeLimits(t *testing.T) {
	for name, c := range map[string]struct{ sources, limit int }{"one source": {1, 256}, "many sources": {200, 4096}} {
		t.Run(name, func(t *testing.T) {
			withServer(t, func(r *rig) {
				read := r.connect()
				var open atomic.Int64
				for i := range c.limit + 100 {
					client, server := net.Pipe()
					r.accepted <- connFrom{server, net.IPv4(192, 0, 2, byte(i%c.sources))}
					open.Add(1)
					go func() {
						defer open.Add(-1)
						_, _ = io.Copy(io.Discard, client) // ends when the server closes the connection
					}()
				}
				synctest.Wait()
				if got := open.Load(); got != int64(c.limit) {
					r.Errorf("%d silent connections are open, want %d", got, c.limit)
				}
				for name, read := range map[string]func() (Frame, int){"a connected agent": read, "a new agent": r.connect()} {
					if f, pods := read(); f.State != Current || pods != 1 {
						r.Errorf("%s received %v with %d pods", name, f, pods)
					}
				}
			})
		})
	}
}

// logLines receives one line for each record.
type logLines chan string

func (l logLines) Write(b []byte) (int, error) {
	l <- string(b)
	return len(b), nil
}

func TestFailedAuthenticationIsLogged(t *testing.T) {
	withServer(t, func(r *rig) {
		lines := make(logLines, 100)
		r.Server.Log = slog.New(slog.NewTextHandler(lines, nil))
		fail := func(times int) {
			for range times {
				if c, err := Dial(r.Context(), r.dial, r.replica, []byte("another secret")); err == nil {
					_, _ = c.Read(time.Second) // receives the alert
					c.Close()
				}
				synctest.Wait()
			}
		}
		expect := func(failures int) {
			if len(lines) != 1 {
				r.Fatalf("%d lines are logged, want 1", len(lines))
			}
			line := <-lines
			for _, want := range []string{"level=WARN", "peer=pipe", "unknown key", fmt.Sprint("failures=", failures)} {
				if !strings.Contains(line, want) {
					r.Errorf("%q is missing in %s", want, line)
				}
			}
		}
		probe, _ := r.dial(r.Context(), "", "") // a TCP health check is no failure
		probe.Close()
		synctest.Wait()
		fail(5)
		expect(1)
		time.Sleep(time.Minute)
		fail(1)
		expect(5)
	})
}
