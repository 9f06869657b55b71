package ipam

import (
	"errors"
	"slices"

	"github.com/causeway-net/causeway/internal/fault"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/status"
)

// Operational returns why the allocator cannot work at all, or nil. Unlike Ready it passes when the pools are full.
func (a *Allocator) Operational() error {
	if err := a.Ready(); errors.Is(err, ErrNotReady) {
		return err
	}
	return nil
}

// AddStatus fills the endpoints, and adds the problems with pools and blocks.
func (a *Allocator) AddStatus(st *status.Status, _ bool) {
	st.Endpoints = a.Endpoints()
	st.AddProblems(a.Problems())
}

// Faults reports that no address is available for a new pod, and that the node's blocks were not read.
func (a *Allocator) Faults() (out fault.List) {
	if err := a.Ready(); err != nil && !errors.Is(err, ErrNotReady) {
		out.Addf(faultNoAddress, fault.ThisNode, "new pods get no address: %v. Add an IPPool, or raise the limit if one is named", err)
	}
	out.AddErr(faultBlocksUnread, "this node's IPAMBlocks were not read yet: ", a.Trouble())
	return out
}

// podErrors are the errors that a pod's request or its pools cause. Other errors are faults of the agent.
var podErrors = []error{ErrNoPool, ErrExhausted, ErrAddressInUse, ErrNotInPool, ErrReserved, ErrRenumbers}

// noteRefusal records the event FailedAddress if err rejects the request.
func (a *Allocator) noteRefusal(req model.AddressRequest, err error) {
	if slices.ContainsFunc(podErrors, func(target error) bool { return errors.Is(err, target) }) {
		a.podEvent(req, "Warning", "FailedAddress", err.Error())
	}
}

func (a *Allocator) podEvent(req model.AddressRequest, kind, reason, note string) {
	if a.cfg.PodEvent != nil && req.Pod != "" {
		a.cfg.PodEvent(req.Namespace, req.Pod, req.PodUID, kind, reason, note)
	}
}
