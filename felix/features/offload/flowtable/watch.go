package flowtable

import "context"

// watch starts the goroutines that only an enabled flowtable needs, unless they run.
func (o *Offload) watch(ctx context.Context) error {
	if o.stopWatchers != nil {
		return nil
	}
	if err := o.watcher.Start(); err != nil {
		return err
	}
	socket, err := openNeighbours()
	if err != nil {
		return err
	}
	ctx, o.stopWatchers = context.WithCancel(ctx)
	o.watchers.Go(func() { o.keepNeighbours(ctx, socket) })
	o.watchers.Go(func() { o.watchMultipath(ctx) })
	o.watchers.Go(func() { o.restoreTimeouts(ctx) })
	return nil
}

func (o *Offload) unwatch() {
	o.table.Close()
	o.watcher.Stop()
	if o.stopWatchers != nil {
		o.stopWatchers()
		o.watchers.Wait()
		o.stopWatchers = nil
	}
}
