package fastpath

import (
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"
	"github.com/cilium/ebpf/link"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
)

//go:generate go run github.com/cilium/ebpf/cmd/bpf2go -cc clang-14 -strip llvm-strip-14 -target bpfel -go-package fastpath bpf bpf/programs.c -- -Wall -Werror

// leaseTime is the time for which the programs repeat one packet's path. It bounds the delay of changes that end no
// lease: a rule of legacy iptables, or the deletion of a conntrack entry, by which kube-proxy moves a UDP flow.
const leaseTime = time.Second

const groupXFRMPolicy = 4 // XFRMNLGRP_POLICY

// notifications has the netlink groups whose messages end all leases, by protocol.
var notifications = map[int][]uint{
	unix.NETLINK_ROUTE: {
		unix.RTNLGRP_LINK, unix.RTNLGRP_NEIGH, unix.RTNLGRP_TC, unix.RTNLGRP_NEXTHOP,
		unix.RTNLGRP_IPV4_IFADDR, unix.RTNLGRP_IPV4_ROUTE, unix.RTNLGRP_IPV4_RULE, unix.RTNLGRP_IPV4_NETCONF,
		unix.RTNLGRP_IPV6_IFADDR, unix.RTNLGRP_IPV6_ROUTE, unix.RTNLGRP_IPV6_RULE, unix.RTNLGRP_IPV6_NETCONF,
	},
	unix.NETLINK_NETFILTER: {unix.NFNLGRP_NFTABLES},
	unix.NETLINK_XFRM:      {groupXFRMPolicy},
}

// programs are the loaded programs and maps. Nothing is pinned, so they end with the process.
type programs struct {
	bpfObjects
	sockets []*nlmsg.Socket
}

// Check returns why the kernel cannot run the programs, or nil. It attaches an empty program to a link that does not exist.
func Check() error {
	empty, err := ebpf.NewProgram(&ebpf.ProgramSpec{Type: ebpf.SchedCLS, Instructions: asm.Instructions{asm.Mov.Imm(asm.R0, -1), asm.Return()}})
	if err != nil {
		return fmt.Errorf("the kernel refuses eBPF programs: %w", err)
	}
	defer empty.Close()
	_, err = link.AttachTCX(link.TCXOptions{Interface: math.MaxInt32, Program: empty, Attach: ebpf.AttachTCXIngress})
	if !errors.Is(err, unix.ENODEV) {
		return fmt.Errorf("the kernel has no tcx, which needs Linux 6.6: %w", err)
	}
	return nil
}

// loadPrograms loads the programs, and subscribes in the network namespace of the calling thread.
func loadPrograms() (*programs, error) {
	spec, err := loadBpf()
	if err != nil {
		return nil, err
	}
	var tick unix.Timespec
	if err := unix.ClockGetres(unix.CLOCK_MONOTONIC_COARSE, &tick); err != nil {
		return nil, fmt.Errorf("read the length of a tick: %w", err)
	}
	if err := spec.Variables["ticks_per_second"].Set(uint32(time.Second.Nanoseconds() / tick.Nano())); err != nil {
		return nil, err
	}
	p := new(programs)
	if err := spec.LoadAndAssign(&p.bpfObjects, nil); err != nil {
		return nil, fmt.Errorf("load the eBPF programs: %w", err)
	}
	for protocol, groups := range notifications {
		// A kernel without a protocol has none of its objects.
		if err := p.subscribe(protocol, groups); err != nil && !errors.Is(err, unix.EPROTONOSUPPORT) {
			p.close()
			return nil, fmt.Errorf("subscribe to changes of the kernel: %w", err)
		}
	}
	return p, nil
}

// subscribe opens a socket that is never read. Its filter ends the leases, also while the agent gets no CPU time.
func (p *programs) subscribe(protocol int, groups []uint) error {
	s, err := nlmsg.Open(nlmsg.Config{Protocol: protocol, Receive: 1 << 16})
	if err != nil {
		return err
	}
	p.sockets = append(p.sockets, s)
	// The filter comes first, because a full socket would no longer run it.
	if err := unix.SetsockoptInt(s.FD, unix.SOL_SOCKET, unix.SO_ATTACH_BPF, p.CausewayRevoke.FD()); err != nil {
		return err
	}
	for _, group := range groups {
		if err := unix.SetsockoptInt(s.FD, unix.SOL_NETLINK, unix.NETLINK_ADD_MEMBERSHIP, int(group)); err != nil {
			return err
		}
	}
	return nil
}

// revoke ends all leases. The next packet of each flow takes the normal path.
func (p *programs) revoke() error {
	const minFrame = 64
	_, err := p.CausewayRevoke.Run(&ebpf.RunOptions{Data: make([]byte, minFrame)})
	return err
}

// disable ends all leases for good. revoke must not be called afterwards.
func (p *programs) disable() error {
	for _, s := range p.sockets {
		s.Close()
	}
	p.sockets = nil
	return p.ValidFrom.Set(uint64(math.MaxUint64))
}

func (p *programs) close() {
	_ = p.disable() // the maps are released next
	p.bpfObjects.Close()
}
