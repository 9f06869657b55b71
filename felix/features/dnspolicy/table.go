package dnspolicy

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/causeway-net/causeway/felix/features/dnspolicy/cache"
	"github.com/causeway-net/causeway/felix/features/dnspolicy/capture"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/reconcile"
)

// passes counts the requests for a pass of a loop, and those that its last pass has handled.
type passes struct {
	requested, done uint64
	ended           reconcile.Cond
}

// requestPass is called with mu held, after the clients or servers have changed.
func (l *Learner) requestPass() {
	l.passes.requested++
	l.updateUsed()
	l.loop.Poke()
}

// watched is called with mu held.
func (l *Learner) watched() []*cache.Client {
	return slices.DeleteFunc(l.cache.Clients(), func(c *cache.Client) bool { return !c.Watched })
}

// captured returns the interfaces of the clients whose packets are captured. It is called with mu held.
func (l *Learner) captured() []string {
	var out []string
	if l.upcoming != nil {
		out = slices.Clone(l.upcoming.interfaces)
	}
	for _, c := range l.watched() {
		out = append(out, c.Interface)
	}
	return out
}

func sameServers(a, b model.DNSServers) bool {
	return a.Pending == b.Pending && slices.Equal(a.Trusted, b.Trusted) && slices.Equal(a.NodeLocal, b.NodeLocal)
}

// applyTable reconciles the reader and the table. Until the policy is known, the reader uses the previous agent's table.
func (l *Learner) applyTable(ctx context.Context, resync bool) (err error) {
	l.mu.Lock()
	clients := l.captured()
	servers := l.servers
	synced := l.synced
	request := l.passes.requested // a later request needs another pass
	maps.DeleteFunc(l.clients, func(c *cache.Client, _ *clientState) bool { return !c.Watched })
	l.mu.Unlock()

	if len(clients) == 0 {
		_ = l.stopReader()
	} else {
		err = l.startReader(ctx)
	}
	var tableErr error
	if synced {
		tableErr = l.syncTable(ctx, clients, servers, resync)
	}
	err = errors.Join(err, tableErr)
	learning := false
	if l.reader != nil {
		// A new table queues no answer before its first heartbeat.
		beatErr := capture.Heartbeat()
		learning = beatErr == nil
		if err == nil && synced { // before that, the table need not exist
			err = beatErr
		}
	}

	l.mu.Lock()
	h := &l.health
	h.Learning = learning
	h.tableErr = err
	if synced && tableErr == nil {
		h.Servers = slices.Concat(servers.Trusted, servers.NodeLocal)
	}
	if len(clients) == 0 || !servers.Pending {
		h.serversAwaited = time.Time{}
	} else if h.serversAwaited.IsZero() {
		h.serversAwaited = time.Now()
	}
	l.passes.done = request
	l.passes.ended.Broadcast()
	l.requestSave()
	l.mu.Unlock()
	return err
}

func (l *Learner) syncTable(ctx context.Context, clients []string, servers model.DNSServers, resync bool) error {
	if len(clients) == 0 {
		return l.table.Sync(ctx, nil, resync)
	}
	pods := slices.DeleteFunc(slices.Clone(clients), func(name string) bool { return name == cache.Host })
	chains := capture.Servers(servers)
	if servers.Pending { // the servers in the kernel stay trusted
		have, err := l.table.Read()
		if err != nil {
			return err
		}
		chains = capture.KeepServers(have)
	}
	if l.queue == "" {
		l.queue = capture.QueueStatement()
	}
	withHost := len(pods) < len(clients)
	err := l.table.Sync(ctx, append(capture.Clients(pods, withHost, l.queue), chains...), resync)
	if err != nil {
		l.queue = "" // the operator may load either module
	}
	return err
}

// startReader starts the reader unless it runs. If it has failed, startReader returns its error, so that the loop
// retries after a backoff.
func (l *Learner) startReader(ctx context.Context) error {
	if l.reader == nil {
		r, err := openReader(ctx, l)
		if err != nil {
			return err
		}
		l.reader = r
		r.start()
		return nil
	}
	select {
	case <-l.reader.ended:
		return l.stopReader()
	default:
		return nil
	}
}

func (l *Learner) stopReader() error {
	r := l.reader
	if r == nil {
		return nil
	}
	l.reader = nil
	defer l.setBeat(time.Time{})
	return r.stop()
}
