package migration

import (
	"context"
	"fmt"
	"time"

	"github.com/causeway-net/causeway/felix/features/migration/transfer"
	"github.com/causeway-net/causeway/internal/model"
)

const (
	retryInterval  = 500 * time.Millisecond
	learnInterval  = 50 * time.Millisecond
	promoteTimeout = 5 * time.Second
)

// spawner starts a goroutine of the task.
type spawner func(run func(context.Context)) context.CancelFunc

// job is a goroutine that runs while a machine's state needs it.
type job struct {
	input   any                // comparable; the job restarts when it changes
	cancel  context.CancelFunc // nil unless the job runs
	done    chan struct{}      // closed when the last goroutine has returned
	started time.Time
	err     error // of the last attempt
}

func (j *job) stop() {
	if j.cancel != nil {
		j.cancel()
	}
	*j = job{done: j.done}
}

func (vm *machine) jobs() []*job {
	return []*job{&vm.watch, &vm.listen, &vm.record, &vm.promote, &vm.transfer, &vm.learn}
}

// keep starts, restarts or stops a job. Its goroutines never overlap.
func (m *Migrations) keep(j *job, needed bool, input any, run func(context.Context)) {
	if needed && j.cancel != nil && j.input == input {
		return
	}
	j.stop()
	if !needed || m.spawn == nil { // Run updates all jobs when it starts
		return
	}
	previous := j.done
	done := make(chan struct{})
	*j = job{input: input, done: done, started: time.Now()}
	j.cancel = m.spawn(func(ctx context.Context) {
		defer close(done)
		if previous != nil {
			<-previous
		}
		run(ctx)
	})
}

// deliver applies a job's result, unless the job was stopped.
func (m *Migrations) deliver(ctx context.Context, vm *machine, change func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if ctx.Err() == nil {
		change()
		m.update(vm)
	}
}

// repeated returns a job that calls attempt until the job is stopped. failure describes the effect of an error.
func (m *Migrations) repeated(vm *machine, j *job, failure string, attempt func(context.Context) error) func(context.Context) {
	return func(ctx context.Context) {
		for ctx.Err() == nil {
			err := attempt(ctx)
			if err != nil {
				err = fmt.Errorf("%s: %w", failure, err)
			}
			m.deliver(ctx, vm, func() { j.err = err })
			sleep(ctx, retryInterval)
		}
	}
}

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}

func (m *Migrations) updateJobs(vm *machine) {
	m.keepPromoting(vm)
	m.keepRecording(vm)
	m.keepListening(vm)
	m.keepWatching(vm)
	m.keepTransferring(vm)
	m.keepLearning(vm)
}

// keepWatching starts a new watch for each peer. The migration's object is older than the peer, so the watch has it.
func (m *Migrations) keepWatching(vm *machine) {
	needed := vm.route.Standby || vm.alternate || vm.hasPeer()
	if m.snap.Saved { // the cached blocks may lack the peer, and a departed machine would seem to be here
		needed = false
	}
	if !needed {
		vm.placement = model.Placement{}
	}
	ep := vm.ep
	m.keep(&vm.watch, needed, vm.peer, func(ctx context.Context) {
		m.cfg.Machines.WatchMachine(ctx, ep, func(p model.Placement) {
			m.deliver(ctx, vm, func() { vm.placement = p })
		})
	})
}

func (m *Migrations) keepListening(vm *machine) {
	const failure = "cannot listen for the guest's announcement, so traffic waits for the end of the migration"
	at := vm.location()
	needed := vm.route.Standby && (at == model.LocationUnknown || at == model.LocationArriving)
	ep := vm.ep
	m.keep(&vm.listen, needed, nil, m.repeated(vm, &vm.listen, failure, func(ctx context.Context) error {
		return m.link.listen(ctx, ep, func() {
			m.deliver(ctx, vm, func() { vm.announced = true })
		})
	}))
}

// keepRecording writes the journal after the route, so that a slow disk does not delay the switch.
func (m *Migrations) keepRecording(vm *machine) {
	const failure = "cannot write the switch to the journal, so a restart of the agent may interrupt traffic"
	key := vm.ep.Key
	standby := vm.route.Standby
	m.keep(&vm.record, standby != vm.ep.Standby, standby, m.repeated(vm, &vm.record, failure, func(ctx context.Context) error {
		if err := m.cfg.Holders.SetStandby(key, standby); err != nil {
			return err
		}
		// The journal has changed even if the job was stopped meanwhile.
		m.deliver(context.WithoutCancel(ctx), vm, func() { vm.ep.Standby = standby })
		return nil
	}))
}

func (m *Migrations) keepPromoting(vm *machine) {
	const failure = "cannot record in the IPAMBlock that the machine runs here, so VXLAN and WireGuard still lead to the other node"
	key := vm.ep.Key
	m.keep(&vm.promote, vm.needsPromotion(), nil, m.repeated(vm, &vm.promote, failure, func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, promoteTimeout)
		defer cancel()
		return m.cfg.Holders.Promote(ctx, key)
	}))
}

// keepLearning polls, because the speaker reports no event for a path that loses against the node's own.
func (m *Migrations) keepLearning(vm *machine) {
	needed := vm.switched && !vm.route.Standby && !vm.byBlocks
	addrs := vm.ep.Addresses
	m.keep(&vm.learn, needed, nil, func(ctx context.Context) {
		for _, addr := range addrs {
			for ctx.Err() == nil && !m.cfg.Routes.HasTargetRoute(ctx, addr) {
				sleep(ctx, learnInterval)
			}
		}
		m.deliver(ctx, vm, func() { vm.learned = time.Now() })
	})
}

// session is the input of the transfer job.
type session struct {
	ends
	live chan struct{} // nil on the source
}

func (m *Migrations) keepTransferring(vm *machine) {
	s := session{ends: vm.ends}
	if vm.isTarget() {
		s.live = vm.live
	}
	needed := s.peer.IsValid() && (vm.isSource() || vm.isTarget())
	subject := transfer.Machine{Endpoint: vm.ep, Local: s.local, Peer: s.peer}
	m.keep(&vm.transfer, needed, s, func(ctx context.Context) {
		if s.live != nil {
			m.cfg.Transfers.Receive(ctx, subject, s.live)
			return
		}
		m.cfg.Transfers.Send(ctx, subject, func() {
			m.deliver(ctx, vm, func() { vm.switched = true })
		})
	})
}
