package kube

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/causeway-net/causeway/internal/datastore/podstream"
)

const (
	// streamSilence is the time without a frame after which a stream is not current.
	streamSilence = 3 * podstream.Heartbeat
	// streamTimeout is the time without a frame after which its connection is closed.
	streamTimeout = 30 * time.Second
	// dialTimeout limits a handshake, and the wait for each frame before a stream is adopted. dialPerNode is added for each
	// node, because many agents may connect at once.
	dialTimeout, dialPerNode = 2 * time.Second, 2 * time.Millisecond
)

var (
	errListing      = errors.New("it is reading the pods from the API server")
	errDisconnected = errors.New("it cannot confirm its pods with the API server")
	errOlder        = errors.New("its pods are older than the agent's")
	errTransfer     = errors.New("the transfer of the pods was interrupted")
	errSilent       = errors.New("it sends no heartbeat")
)

// replicaRuns reports whether a fault is that of a replica that has just sent frames.
func replicaRuns(fault error) bool {
	return errors.Is(fault, errListing) || errors.Is(fault, errDisconnected) || errors.Is(fault, errOlder) || errors.Is(fault, errTransfer)
}

// stateFault returns nil for podstream.Current and podstream.Partial.
func stateFault(state podstream.State) error {
	switch state {
	case podstream.Listing:
		return errListing
	case podstream.Disconnected:
		return errDisconnected
	}
	return nil
}

// podStream is one connection to a controller replica.
type podStream struct {
	address string
	conn    *podstream.Conn
	done    chan struct{} // closed when follow has returned

	// The Source's mutex guards these after the stream was adopted.
	table   *podstream.Table
	version uint64 // of the last current frame before the adoption
	fault   error  // why the stream is not current
}

// open connects to a replica, and makes it the feed's source when it has delivered all pods.
func (p *podSource) open(ctx context.Context, r podstream.Replica, secret []byte) error {
	s := p.s
	s.mu.Lock()
	timeout := dialTimeout + time.Duration(s.nodes.table.len())*dialPerNode
	s.mu.Unlock()
	dialing, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	conn, err := podstream.Dial(dialing, s.cfg.Dial, r, secret)
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, conn.Close)()
	c := &podStream{address: r.Address, conn: conn, done: make(chan struct{}), table: podstream.NewTable()}
	// The previous source runs until the new one has proved usable. The second call reads up to its last change.
	if err = p.catchUp(c, timeout); err == nil {
		p.endWatch()
		p.closeStream()
		err = p.catchUp(c, timeout)
	}
	if err != nil {
		if conn.Close(); errors.Is(err, errOlder) {
			p.detectRestore(ctx)
		}
		return err
	}
	p.adopt(c)
	s.log.Info("receiving the pods of other nodes from the controller", "watch", p.name, "replica", r.Address)
	go p.follow(c)
	return nil
}

// catchUp reads until the stream is current, and has every change that the feed had at the time of the call.
func (p *podSource) catchUp(c *podStream, timeout time.Duration) error {
	p.s.mu.Lock()
	want := max(p.version, 1)
	p.s.mu.Unlock()
	for since, frames := (time.Time{}), 0; c.version < want; frames++ {
		if !since.IsZero() && time.Since(since) > replicaGrace {
			return errOlder
		}
		f, err := c.conn.Read(timeout)
		if err == nil {
			err = errors.Join(stateFault(f.State), c.table.Apply(f.Records, func(*podstream.Pod, bool) {}))
		} else if frames > 0 {
			err = fmt.Errorf("%w: %w", errTransfer, err)
		}
		if err != nil {
			return err
		}
		if c.version = f.Version; f.State == podstream.Current && since.IsZero() {
			since = time.Now()
		}
	}
	return nil
}

// detectRestore lowers the feed's version if the API server has gone back in time, as after a restore of etcd.
func (p *podSource) detectRestore(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, replicaGrace)
	defer cancel()
	if version, err := p.s.cfg.Clients.PodsVersion(ctx); err == nil && p.stopWatch == nil {
		p.s.mu.Lock()
		defer p.s.mu.Unlock()
		p.version = min(p.version, version)
	}
}

// adopt replaces the feed's pods by those of c.
func (p *podSource) adopt(c *podStream) {
	p.s.mu.Lock()
	defer p.s.mu.Unlock()
	if p.stream, p.streamed, p.displaced = c, c.table, nil; p.ended {
		return
	}
	keys := make(map[string]bool, p.pods.len())
	for pod := range c.table.Pods() {
		keys[pod.Key()] = true
		p.applyPod(pod, false)
	}
	p.pods.retain(keys)
	if p.version, p.gap = c.version, (gap{}); p.synced.IsZero() {
		p.synced = time.Now()
	}
	p.onChange()
}

func (p *podSource) applyPod(pod *podstream.Pod, deleted bool) {
	if deleted || pod.Node == p.s.cfg.Node {
		p.pods.drop(pod.Key())
	} else {
		p.pods.set(pod.Object())
	}
}

// follow applies the frames of an adopted stream until its connection ends.
func (p *podSource) follow(c *podStream) {
	defer close(c.done)
	defer c.conn.Close()
	s := p.s
	silence := time.AfterFunc(streamSilence, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		p.setFault(c, errSilent)
	})
	defer silence.Stop()
	for changed := false; ; {
		f, err := c.conn.Read(streamTimeout)
		s.mu.Lock()
		if err == nil && len(f.Records) > 0 && !p.ended {
			changed, err = true, c.table.Apply(f.Records, p.applyPod)
			p.onChange()
		}
		if err != nil {
			p.setFault(c, err)
			s.mu.Unlock()
			return
		}
		if f.State != podstream.Partial {
			if changed || f.Version < p.version { // a heartbeat's version would make the agent wait for an equal replica
				p.version, changed = f.Version, f.State == podstream.Listing
			}
			silence.Reset(streamSilence)
			p.setFault(c, stateFault(f.State))
		}
		if f.State == podstream.Current && !p.ended {
			p.restoreDisplaced()
		}
		s.mu.Unlock()
	}
}

// setFault opens or closes the feed's gap. The caller holds the Source's mutex.
func (p *podSource) setFault(c *podStream, fault error) {
	if p.stream == c && !p.ended && !errors.Is(c.fault, fault) {
		c.fault, p.gap.open = fault, fault != nil
		p.onChange()
		p.poke()
	}
}

// closeStream ends the adopted stream, which opens the feed's gap.
func (p *podSource) closeStream() {
	if p.stream == nil {
		return
	}
	p.stream.conn.Close()
	<-p.stream.done
	p.s.mu.Lock()
	defer p.s.mu.Unlock()
	p.stream = nil
}
