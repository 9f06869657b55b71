package flowtable

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/causeway-net/causeway/felix/features/offload/members"
	"github.com/causeway-net/causeway/internal/fault"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/status"
)

// setDevices fills the fields that describe the flowtable's devices.
func setDevices(st *status.FlowOffload, m devices) {
	st.Multipath = slices.Sorted(maps.Keys(m.multipath))
	m.Describe(st)
}

func (o *Offload) setInactive(reason string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.state = status.FlowOffload{Inactive: reason, Flushes: o.state.Flushes}
}

// Status returns the result of the last reconciliation, or nil if offload is disabled. It reads only memory.
func (o *Offload) Status() *status.FlowOffload {
	o.mu.Lock()
	defer o.mu.Unlock()
	switch err := o.loop.Err(); {
	case !o.settings.Enabled:
		return nil
	case err != nil:
		return &status.FlowOffload{Inactive: err.Error(), Flushes: o.state.Flushes}
	}
	st := o.state
	return &st
}

// ReadStatus is Status with the current devices and connections of the kernel.
func (o *Offload) ReadStatus(ctx context.Context) *status.FlowOffload {
	st := o.Status()
	if st == nil || st.Inactive != "" {
		return st
	}
	var have contents
	switch err := o.cfg.Within(func() (err error) { have, err = read(); return err }); {
	case err != nil:
		return &status.FlowOffload{Inactive: err.Error(), Flushes: st.Flushes}
	case have.layout == "":
		return &status.FlowOffload{Inactive: "the table was deleted; it returns at the next resync", Flushes: st.Flushes}
	}
	setDevices(st, have.devices)
	if n, err := o.flows.CountOffloaded(ctx); err == nil {
		st.Connections = &n
	}
	return st
}

// Err returns why the configured offload cannot work, or nil.
func (o *Offload) Err() error {
	o.mu.Lock()
	defer o.mu.Unlock()
	switch err := o.loop.Err(); {
	case err != nil || !o.settings.Enabled:
		return err
	case o.state.Inactive == errUnsupported.Error():
		return errors.Join(fmt.Errorf("nftablesFlowTableOffload has no effect: %w", errUnsupported), o.cfg.WithoutEBPF)
	case o.state.Excluded[model.TunnelIPIP.Device()] == ipipExcluded:
		return errors.Join(errors.New("nftablesFlowTableOffload has no effect on IPIP: "+ipipExcluded), o.neighbourErr)
	}
	return o.neighbourErr
}

// Faults implements features.Feature.
func (o *Offload) Faults() (out fault.List) {
	out.AddErr(members.FaultInactive, "flowtable: ", o.Err())
	return out
}

// AddStatus implements features.Reporter.
func (o *Offload) AddStatus(st *status.Status, detailed bool) {
	st.FlowOffload = o.Status()
	if detailed {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		st.FlowOffload = o.ReadStatus(ctx)
	}
	if st.FlowOffload != nil {
		st.FlowOffload.Path = status.OffloadFlowtable
	}
}
