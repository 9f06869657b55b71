package podstream

import (
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"io"
	"log/slog"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// rig is a server with connections in memory, for tests with a simulated clock.
type rig struct {
	*testing.T
	*Server
	replica  Replica
	accepted chan net.Conn
	closed   sync.Once
}

var secret = []byte("0123456789abcdef0123456789abcdef")

func (r *rig) Addr() net.Addr { return nil }
func (r *rig) Close() error   { r.closed.Do(func() { close(r.accepted) }); return nil }

func (r *rig) Accept() (net.Conn, error) {
	if c, ok := <-r.accepted; ok {
		return c, nil
	}
	return nil, net.ErrClosed
}

func (r *rig) dial(context.Context, string, string) (net.Conn, error) {
	client, server := net.Pipe()
	r.accepted <- server
	return client, nil
}

func withServer(t *testing.T, test func(*rig)) {
	synctest.Test(t, func(t *testing.T) {
		public, private, _ := ed25519.GenerateKey(nil)
		r := &rig{T: t, Server: &Server{Pods: NewLog(), Key: private, Log: slog.New(slog.DiscardHandler)}, replica: Replica{Key: public}, accepted: make(chan net.Conn)}
		var running sync.WaitGroup
		t.Cleanup(running.Wait)
		running.Go(func() { r.Pods.Run(t.Context()) })
		running.Go(func() {
			if err := r.Serve(t.Context(), r, secret); err != nil {
				t.Error(err)
			}
		})
		r.Pods.Set(replicaPod(0), 1)
		r.Pods.Confirm(1, time.Now().Add(time.Hour))
		test(r)
	})
}

// connect returns a function that reads up to the next frame with a state, and returns it and the number of pods.
func (r *rig) connect() func() (Frame, int) {
	c, err := Dial(r.Context(), r.dial, r.replica, secret)
	if err != nil {
		r.Fatal(err)
	}
	to := newReceiver()
	return func() (f Frame, pods int) {
		for f.State == Partial {
			if f, err = c.Read(Heartbeat + maxBatchInterval); err != nil {
				r.Fatal(err)
			}
			to.receive(r.T, f.Records)
		}
		return f, len(to.pods)
	}
}

func TestUnknownKeys(t *testing.T) {
	withServer(t, func(r *rig) {
		other, _, _ := ed25519.GenerateKey(nil)
		for _, key := range [][]byte{other, nil} {
			if _, err := Dial(r.Context(), r.dial, Replica{Key: key}, secret); err == nil {
				r.Errorf("the server was accepted for the key %x", key)
			}
		}
		if c, err := Dial(r.Context(), r.dial, r.replica, []byte("another secret")); err == nil {
			if f, err := c.Read(time.Minute); err == nil {
				r.Errorf("a client with another secret received %v", f)
			}
		}
		key, _ := clientKey(secret)
		for name, change := range map[string]func(*tls.Config){
			"no certificate":   func(c *tls.Config) { c.Certificates = nil },
			"another protocol": func(c *tls.Config) { c.NextProtos, c.VerifyConnection = []string{"causeway-pods/2"}, nil },
			"no protocol":      func(c *tls.Config) { c.NextProtos, c.VerifyConnection = nil, nil },
		} {
			cfg, _ := tlsConfig(key, r.replica.Key)
			change(cfg)
			pipe, _ := r.dial(r.Context(), "", "")
			if _, err := tls.Client(pipe, cfg).Read(make([]byte, 1)); err == nil {
				r.Errorf("a client with %s received data", name)
			}
		}
	})
}

// TestStuckClients has one client that never finishes its handshake, and one that stops reading.
func TestStuckClients(t *testing.T) {
	withServer(t, func(r *rig) {
		silent, _ := r.dial(r.Context(), "", "")
		r.connect()
		read := r.connect()
		for start := time.Now(); time.Since(start) < maxLag+Heartbeat; {
			if f, pods := read(); f.State != Current || pods != 1 {
				r.Fatalf("%v with %d pods", f, pods)
			}
		}
		r.handshakes.mu.Lock()
		unfinished := r.handshakes.pending.Len() + len(r.handshakes.bySource)
		r.handshakes.mu.Unlock()
		if _, err := io.ReadAll(silent); err != nil || r.Agents() != 1 || unfinished != 0 {
			r.Errorf("%d connections remain (%v)", r.Agents(), err)
		}
	})
}

func TestStates(t *testing.T) {
	withServer(t, func(r *rig) {
		read := r.connect()
		expect := func(state State, pods int) {
			for range 3 {
				if f, got := read(); f.State == state && got == pods {
					if f, got := r.connect()(); f.State != state || state == Current && got != pods {
						r.Errorf("a new connection has state %d and %d pods, want %d and %d", f.State, got, state, pods)
					}
					return
				}
			}
			r.Fatalf("no frame with state %d and %d pods", state, pods)
		}
		expect(Current, 1)
		r.Pods.BeginList()
		r.Pods.Set(replicaPod(1), 0)
		expect(Listing, 2)
		r.Pods.AbortList()
		expect(Disconnected, 2)
		r.Pods.EndList(map[string]bool{Key(replicaPod(1)): true}, 5)
		r.Pods.Confirm(5, time.Now().Add(Heartbeat))
		expect(Current, 1)
		expect(Disconnected, 1)
	})
}

// TestBatches sends a single change at once, and a rollout in few frames.
func TestBatches(t *testing.T) {
	withServer(t, func(r *rig) {
		read := r.connect()
		r.Pods.agents.Add(1000)
		start := time.Now()
		r.Pods.Set(replicaPod(1), 2)
		for pods := 0; pods < 2; {
			_, pods = read()
		}
		if !time.Now().Equal(start) {
			r.Error("a single change was delayed")
		}
		const total = 3000
		go func() {
			for i := range total {
				time.Sleep(time.Millisecond)
				r.Pods.Set(replicaPod(i), uint64(i))
			}
		}()
		frames := 0
		for pods := 0; pods < total; frames++ {
			_, pods = read()
		}
		if limit := int(total*time.Millisecond/maxBatchInterval) + batchBurst + 2; frames > limit {
			r.Errorf("%d frames, want %d at most", frames, limit)
		}
	})
}
