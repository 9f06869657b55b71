package reconcile

import "context"

// pass is a finished call of Apply.
type pass struct {
	requests uint64 // Loop.requests at its start
	err      error
	next     chan struct{} // closed when the next pass has finished
}

func (l *Loop) runPass(ctx context.Context, resync bool) error {
	p := &pass{requests: l.requests.Load(), next: make(chan struct{})}
	p.err = l.Apply(ctx, resync)
	close(l.last.Swap(p).next)
	return p.err
}

// Err returns the error of the last pass, or nil.
func (l *Loop) Err() error { return l.last.Load().err }

// Request is Poke for a change that Wait must wait for. The change must be visible to Apply already.
func (l *Loop) Request() {
	l.requests.Add(1)
	l.Poke()
}

// Wait blocks until a pass has finished that began after the last Request. It does not return the error of that pass.
func (l *Loop) Wait(ctx context.Context) error {
	requests := l.requests.Load()
	return l.Until(ctx, func() bool { return l.last.Load().requests >= requests })
}

// Until blocks until reached returns true, or returns context.Cause(ctx). It calls reached at once, and after each pass.
func (l *Loop) Until(ctx context.Context, reached func() bool) error {
	for {
		next := l.last.Load().next
		if reached() {
			return nil
		}
		select {
		case <-next:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}
