package flowtable

import (
	"context"
	"errors"
	"io/fs"
	"time"

	"github.com/causeway-net/causeway/internal/kernel/sysctl"
)

// Conntrack does not see offloaded packets, so its TCP state becomes outdated. The kernel disables window tracking for
// these connections. This file handles the two checks that remain.

const ignoreInvalidRST = "net/netfilter/nf_conntrack_tcp_ignore_invalid_rst"

// acceptResets keeps conntrack from comparing a RST with the last acknowledgement that it saw. After 2 GiB on the fast
// path the RST would seem old, and policy would drop it as invalid. The sysctl exists since Linux 5.14.
func (o *Offload) acceptResets() error {
	if err := (sysctl.Dir{Root: o.cfg.ProcSys, Log: o.log}).Set(ignoreInvalidRST, "1"); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// timeoutInterval is well below nf_conntrack_tcp_timeout_unacknowledged (300 s) minus the flowtable's timeout (30 s).
const timeoutInterval = 2 * time.Minute

// restoreTimeouts keeps idle connections alive after their offload has ended, until ctx is cancelled.
func (o *Offload) restoreTimeouts(ctx context.Context) {
	tick := time.NewTicker(timeoutInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if _, err := o.flows.RestoreTimeouts(ctx); err != nil && ctx.Err() == nil {
			o.log.Warn("cannot restore the conntrack timeouts of idle connections", "error", err)
		}
	}
}
