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
	changed bool   // the feed has records that its version does not cover
	fault   error  // why the stream is not current

	currentAt time.Time // of the adoption, or of the last current frame after it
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
	err = p.catchUp(c, timeout)
	if err == nil {
		p.endWatch()
		p.closeStream()
		err = p.catchUp(c, timeout)
	}
	if err != nil {
		conn.Close()
		if errors.Is(err, errOlder) {
			p.detectRestore(ctx)
		}
		return err
	}
	p.adopt(c)
	s.log.Info("receiving the pods of other nodes from the controller", "watch", p.name, "replica", r.Address)
	go p.follow(c) // closeStream ends it and waits for it
	return nil
}

// catchUp reads until the stream is current, and has every change that the feed had at the time of the call.
func (p *podSource) catchUp(c *podStream, timeout time.Duration) error {
	p.s.mu.Lock()
	want := max(p.version, 1) // also a feed without a version needs one complete batch
	p.s.mu.Unlock()
	var currentAt time.Time // of the first current frame
	for frames := 0; c.version < want; frames++ {
		if !currentAt.IsZero() && time.Since(currentAt) > replicaGrace {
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
		c.version = f.Version
		if f.State == podstream.Current && currentAt.IsZero() {
			currentAt = time.Now()
		}
	}
	return nil
}

// detectRestore lowers the feed's version if the API server has gone back in time, as after a restore of etcd.
func (p *podSource) detectRestore(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, replicaGrace)
	defer cancel()
	if version, err := p.s.cfg.Clients.PodsVersion(ctx); err == nil && !p.watching() {
		p.s.mu.Lock()
		defer p.s.mu.Unlock()
		p.version = min(p.version, version)
	}
}

// adopt replaces the feed's pods by those of c.
func (p *podSource) adopt(c *podStream) {
	p.s.mu.Lock()
	defer p.s.mu.Unlock()
	p.stream = c // also in an ended feed, so that closeStream finds it
	c.currentAt = time.Now()
	p.streamed = c.table
	p.displaced = nil
	if p.ended {
		return
	}
	keys := make(map[string]bool, p.pods.len())
	for pod := range c.table.Pods() {
		keys[pod.Key()] = true
		p.applyPod(pod, false)
	}
	p.pods.retain(keys)
	p.version = c.version
	p.gap = gap{}
	if p.synced.IsZero() {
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
	for {
		f, err := c.conn.Read(streamTimeout)
		s.mu.Lock()
		if err == nil {
			err = p.applyFrame(c, f)
		}
		if err != nil {
			p.setFault(c, err)
			s.mu.Unlock()
			return
		}
		if f.State != podstream.Partial { // a replica that only sends a backlog counts as silent
			silence.Reset(streamSilence)
			p.endBatch(c, f)
		}
		s.mu.Unlock()
	}
}

// applyFrame applies the records of a frame to the feed. The caller holds the Source's mutex.
func (p *podSource) applyFrame(c *podStream, f podstream.Frame) error {
	if len(f.Records) == 0 || p.ended {
		return nil
	}
	c.changed = true
	err := c.table.Apply(f.Records, p.applyPod)
	p.onChange() // also after an error, because the records before it are applied
	return err
}

// endBatch applies the state and the version of a frame that is not partial. The caller holds the Source's mutex.
func (p *podSource) endBatch(c *podStream, f podstream.Frame) {
	// The version rises only with a change. A heartbeat's version would make the agent wait for an equal replica.
	if c.changed || f.Version < p.version {
		p.version = f.Version
		c.changed = f.State == podstream.Listing // the version of a list is known only at its end
	}
	p.setFault(c, stateFault(f.State))
	if f.State == podstream.Current && !p.ended {
		c.currentAt = time.Now()
		p.restoreDisplaced()
	}
}

// setFault opens or closes the feed's gap. The caller holds the Source's mutex.
func (p *podSource) setFault(c *podStream, fault error) {
	if p.stream != c || p.ended { // the timer of a closed stream may still fire
		return
	}
	if errors.Is(c.fault, fault) {
		return
	}
	c.fault = fault
	p.gap.open = fault != nil
	p.onChange()
	p.poke()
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
