package flowtable

import (
	"context"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/features/offload/members"
	"github.com/causeway-net/causeway/felix/routing/route"
	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
)

// multipathInterval is the time between two calls of Config.Multipath.
const multipathInterval = time.Second

// watchMultipath schedules a reconciliation when the links of multipath routes change, until ctx is cancelled.
func (o *Offload) watchMultipath(ctx context.Context) {
	var last []string
	for tick := time.Tick(multipathInterval); ; {
		select {
		case <-ctx.Done():
			return
		case <-tick:
		}
		if now := o.cfg.Multipath(); !slices.Equal(now, last) {
			last = now
			o.kernelChanged()
		}
	}
}

// multipathLinks returns the members on which incoming packets start the offload.
//
// The kernel then routes the pod's packets without their mark, ports and input interface. A routing rule that selects
// by those would be bypassed, so such a rule leaves the result empty.
func (o *Offload) multipathLinks(m devices) map[string]bool {
	out := map[string]bool{}
	if !o.fib || o.selectors != "" {
		return out
	}
	for _, name := range o.cfg.Multipath() {
		if m.Others[name] && !members.IsTunnel(name) {
			out[name] = true
		}
	}
	return out
}

// readSelectorRules returns the routing rules of other programs that select by more than addresses. They are
// serialized, for comparison only.
func readSelectorRules() (string, error) {
	s, err := nlmsg.Open(nlmsg.Config{Protocol: unix.NETLINK_ROUTE, Send: 1 << 16, Receive: 1 << 20, Read: 1 << 16})
	if err != nil {
		return "", fmt.Errorf("list routing rules: %w", err)
	}
	defer s.Close()
	var request nlmsg.Encoder
	at := request.Begin(unix.RTM_GETRULE, unix.NLM_F_DUMP, 0)
	request.Buf = append(request.Buf, make([]byte, unix.SizeofRtMsg)...)
	request.End(at)
	found, err := nlmsg.RetryDump(func() (out []byte, err error) {
		err = s.Request(request.Buf, func(m nlmsg.Message) {
			if isSelectorRule(m.Body) {
				out = append(out, m.Body...)
			}
		})
		return out, err
	})
	if err != nil {
		return "", fmt.Errorf("list routing rules: %w", err)
	}
	return string(found), nil
}

// isSelectorRule takes a struct fib_rule_hdr with its attributes. An unknown attribute counts as a selector.
func isSelectorRule(rule []byte) bool {
	const offsetTOS = 3
	if len(rule) < unix.SizeofRtMsg || rule[0] != unix.AF_INET && rule[0] != unix.AF_INET6 {
		return false
	}
	selects := rule[offsetTOS] != 0
	for typ, v := range nlmsg.Attributes(rule[unix.SizeofRtMsg:]) {
		switch typ {
		case unix.FRA_PROTOCOL:
			if len(v) > 0 && v[0] == route.DefaultProtocol {
				return false
			}
		case unix.FRA_SRC, unix.FRA_DST, unix.FRA_PRIORITY, unix.FRA_TABLE, unix.FRA_GOTO, unix.FRA_SUPPRESS_PREFIXLEN, unix.FRA_L3MDEV:
		default:
			selects = true
		}
	}
	return selects
}
