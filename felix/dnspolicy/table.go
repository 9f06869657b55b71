package dnspolicy

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/causeway-net/causeway/felix/dnspolicy/cache"
	"github.com/causeway-net/causeway/felix/dnspolicy/capture"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/reconcile"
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

// awaitPass waits for the requested passes, if one of the interfaces is watched.
func (l *Learner) awaitPass(ctx context.Context, interfaces []string) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.passes.done == l.passes.requested && !l.servers.Pending || !slices.ContainsFunc(l.watched(), func(c *cache.Client) bool { return slices.Contains(interfaces, c.Interface) }) {
		return nil
	}
	// The watch of the servers' Services starts with the cluster's first policy with names.
	bounded, cancel := context.WithDeadline(ctx, cmp.Or(l.health.serversAwaited, time.Now()).Add(serversTimeout))
	defer cancel()
	_ = l.passes.ended.Wait(bounded, func() bool { return !l.servers.Pending })
	request := l.passes.requested
	return l.passes.ended.Wait(ctx, func() bool { return l.passes.done >= request })
}

// watched is called with mu held.
func (l *Learner) watched() []*cache.Client {
	return slices.DeleteFunc(l.cache.Clients(), func(c *cache.Client) bool { return !c.Watched })
}

func sameServers(a, b model.DNSServers) bool {
	return a.Pending == b.Pending && slices.Equal(a.Trusted, b.Trusted) && slices.Equal(a.NodeLocal, b.NodeLocal)
}

// applyTable reconciles the reader and the table. Until the policy is known, the reader uses the previous agent's table.
func (l *Learner) applyTable(ctx context.Context, resync bool) (err error) {
	l.mu.Lock()
	clients, servers, synced, request := l.watched(), l.servers, l.synced, l.passes.requested
	maps.DeleteFunc(l.clients, func(c *cache.Client, _ *clientState) bool { return !c.Watched })
	l.mu.Unlock()

	var tableErr error
	if len(clients) == 0 {
		_ = l.stopReader()
	} else {
		err = l.startReader(ctx)
	}
	if synced {
		tableErr = l.syncTable(ctx, clients, servers, resync)
	}
	learning := false
	if err = errors.Join(err, tableErr); l.reader != nil {
		beatErr := capture.Heartbeat()
		if learning = beatErr == nil; err == nil && synced {
			err = beatErr
		}
	}

	l.mu.Lock()
	h := &l.health
	h.Learning, h.tableErr = learning, err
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

func (l *Learner) syncTable(ctx context.Context, clients []*cache.Client, servers model.DNSServers, resync bool) error {
	if len(clients) == 0 {
		return l.table.Sync(ctx, nil, resync)
	}
	var pods []string
	for _, c := range clients {
		if c.Interface != cache.Host {
			pods = append(pods, c.Interface)
		}
	}
	chains := capture.Servers(servers)
	if servers.Pending {
		have, err := l.table.Read()
		if err != nil {
			return err
		}
		chains = capture.KeepServers(have)
	}
	if l.queue == "" {
		l.queue = capture.QueueStatement()
	}
	err := l.table.Sync(ctx, append(capture.Clients(pods, len(pods) < len(clients), l.queue), chains...), resync)
	if err != nil {
		l.queue = "" // the operator may load either module
	}
	return err
}

// startReader starts the reader unless it runs. If it has failed, startReader returns its error, so that the loop
// retries after a backoff.
func (l *Learner) startReader(ctx context.Context) (err error) {
	if l.reader == nil {
		l.reader, err = newReader(ctx, l)
		return err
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
	if l.reader = nil; r == nil {
		return nil
	}
	defer l.setBeat(time.Time{})
	return r.stop()
}
