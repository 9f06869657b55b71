package recorder

import (
	"context"
	"errors"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/causeway-net/causeway/flows"
	"github.com/causeway-net/causeway/internal/status"
)

const checkInterval = 5 * time.Second

// watchKernel dumps the connections and calls checkKernel, until ctx is cancelled.
func (s *session) watchKernel(ctx context.Context) {
	checks := time.NewTicker(checkInterval)
	defer checks.Stop()
	for {
		s.dumpIfDue(ctx)
		select {
		case <-ctx.Done():
			return
		case <-s.dumper.wake:
		case <-checks.C:
			s.checkKernel()
		}
	}
}

// checkKernel reads the host's addresses, repairs the sysctls, and adds a gap for each fault since the last call. It also
// runs before each flush, so that no stored period lacks its gap after a crash.
func (s *session) checkKernel() {
	s.checking.Lock()
	defer s.checking.Unlock()
	began := time.Now()
	s.mu.Lock()
	err := s.repairSysctls()
	s.mu.Unlock()
	s.kernelFault.set(errors.Join(err, s.leases.readHost(s.cfg.Node, flows.MillisOf(s.checked))))
	details := status.Messages(s.kernelFault.get(), s.dumpFault.get(), s.cfg.Denials.Err())
	if _, err := netlink.LinkByName("nodelocaldns"); err == nil {
		details = append(details, "allowed queries to NodeLocal DNSCache bypass conntrack")
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, detail := range details {
		s.addGap(flows.Gap{Kind: flows.Degraded, From: s.checked.UTC(), To: time.Now().UTC(), Detail: detail})
	}
	s.checked = began
}

// repairSysctls sets the sysctls, and adds a gap since the last call for each one that was 0. s.mu must be held, so that
// no period ends between a repair and its gap.
func (s *session) repairSysctls() error {
	began := time.Now()
	wereOff, err := setSysctls(&s.cfg)
	for _, name := range wereOff {
		detail := "another program has set " + name + " to 0"
		s.addGap(flows.Gap{Kind: flows.Degraded, From: s.sysctlsRead.UTC(), To: time.Now().UTC(), Detail: detail})
	}
	s.sysctlsRead = began
	return err
}
