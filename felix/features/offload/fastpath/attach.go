package fastpath

import (
	"errors"
	"fmt"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/link"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/features/offload/members"
)

// The reasons why only this path cannot use a link.
const (
	notEthernet   = "the eBPF path needs Ethernet headers; use VXLAN instead of IPIP"
	foreignFilter = "it has tc filters or programs of other software, which an offloaded packet would bypass"
	// The source of a migration captures the packets on the pod's link, and an offloaded packet skips that link.
	migratingMachine = "the virtual machine is migrating, and the migration must see each packet"
)

var hooks = [2]ebpf.AttachType{ebpf.AttachTCXIngress, ebpf.AttachTCXEgress}

// attachment has the two programs on one link, in the order of hooks.
type attachment [2]link.Link

// attachments are the links with programs, by index. The kernel takes an RCU grace period for each change.
type attachments map[int]attachment

func attach(p *programs, index int, pod bool) (a attachment, err error) {
	egress := p.CausewayToNet
	if pod {
		egress = p.CausewayToPod
	}
	for i, program := range []*ebpf.Program{p.CausewayFast, egress} {
		a[i], err = link.AttachTCX(link.TCXOptions{Interface: index, Program: program, Attach: hooks[i]})
		if err != nil {
			a.close()
			return attachment{}, err
		}
	}
	return a, nil
}

func (a attachment) close() {
	for _, l := range a {
		if l != nil {
			l.Close()
		}
	}
}

// intact reports whether both programs are still on the link.
func (a attachment) intact(index int) bool {
	for _, l := range a {
		info, err := l.Info()
		if err != nil || info.TCX() == nil || int(info.TCX().Ifindex) != index {
			return false
		}
	}
	return true
}

// prune forgets the links that were deleted, and those from which another program has detached ours.
func (all attachments) prune() {
	for index, a := range all {
		if !a.intact(index) {
			a.close()
			delete(all, index)
		}
	}
}

// unusable returns why the programs must stay off a link, or "".
func (all attachments) unusable(l members.Link) string {
	if !l.Ethernet {
		return notEthernet
	}
	if l.Filters {
		return foreignFilter
	}
	ours := 0
	if _, ok := all[l.Index]; ok {
		ours = 1
	}
	for _, hook := range hooks {
		// An error means that the link is gone, which the attachment finds too.
		if found, err := link.QueryPrograms(link.QueryOptions{Target: l.Index, Attach: hook}); err == nil && len(found.Programs) > ours {
			return foreignFilter
		}
	}
	return ""
}

// detachOthers removes the programs from the links that are not wanted, and reports whether there were any.
func (all attachments) detachOthers(wanted map[int]string) (detached bool) {
	for index, a := range all {
		if wanted[index] == "" {
			a.close()
			delete(all, index)
			detached = true
		}
	}
	return detached
}

// attachTo adds the programs to a link that lacks them. A link that was just deleted is no error.
func (all attachments) attachTo(p *programs, index int, name string) error {
	if _, ok := all[index]; ok {
		return nil
	}
	a, err := attach(p, index, members.IsPod(name))
	if errors.Is(err, unix.ENODEV) {
		return nil
	} else if err != nil {
		return fmt.Errorf("attach the eBPF programs to %s: %w", name, err)
	}
	all[index] = a
	return nil
}
