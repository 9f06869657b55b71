package campaign

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"
)

// event is one fault as it happened.
type event struct {
	kind       string
	host       *host     // nil: the fault concerns all nodes
	workload   *workload // set by the faults of persistent addresses
	detail     string
	begin, end time.Time // end is zero while the fault lasts
	// silent is set if the fault killed a speaker that had established a session and not yet sent its routes. It is the
	// age of the oldest such session.
	silent time.Duration
	// family is set if the fault damages only one address family.
	family family
	// terminates is set if the fault sent SIGTERM to the agent or the BFD process.
	terminates bool
	// strict is set if the nodes have a strict rp_filter.
	strict    bool
	podStream bool // Setup.PodStream
	filter    int  // the variant of the BGPFilter before the fault
	newFilter int  // the variant after an edit
}

type family int

const (
	bothFamilies family = iota
	ipv4
	ipv6
)

const clock = "15:04:05.000"

func (e event) String() string {
	where := "all"
	if e.host != nil {
		where = e.host.String()
	}
	return fmt.Sprintf("%s to %s  %-3s %s %s%s", e.begin.Format(clock), e.end.Format(clock), where, e.kind, e.detail,
		choose(e.silent > 0, fmt.Sprintf(" (a session had no routes for %s)", e.silent), ""))
}

// overlaps reports whether the fault was active at some time between from and to.
func (e event) overlaps(from, to time.Time) bool {
	return !e.begin.After(to) && (e.end.IsZero() || !e.end.Before(from))
}

// history is the list of faults, ordered by their beginning.
type history struct {
	mu     sync.Mutex
	events []event
}

// record adds a fault that lasts until end is called.
func (h *history) record(e event) (end func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	i := len(h.events)
	e.begin = time.Now()
	h.events = append(h.events, e)
	return func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.events[i].end = time.Now()
	}
}

// between returns the faults that were active at some time between from and to.
func (h *history) between(from, to time.Time) []event {
	h.mu.Lock()
	defer h.mu.Unlock()
	var out []event
	for _, e := range h.events {
		if e.overlaps(from, to) {
			out = append(out, e)
		}
	}
	return out
}

// describe lists the faults between two times, one on each line.
func (h *history) describe(from, to time.Time) string {
	var text strings.Builder
	for _, e := range h.between(from, to) {
		fmt.Fprintf(&text, "\n    %s", e)
	}
	return text.String()
}

// violations collects the errors of goroutines.
type violations struct {
	mu   sync.Mutex
	errs []error
}

func (v *violations) add(err error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.errs = append(slices.DeleteFunc(v.errs, func(e error) bool { return e == nil }), err)
}

func (v *violations) err() error {
	v.mu.Lock()
	defer v.mu.Unlock()
	return errors.Join(v.errs...)
}
