package campaign

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/ipam"
	"github.com/causeway-net/causeway/test/lab"
)

// addressBook holds the addresses of pods from the end of their ADD to the start of their DEL.
type addressBook struct {
	mu    sync.Mutex
	owner map[netip.Addr]*lab.Pod
	// reserved has the persistent addresses, also while they have no pod.
	reserved map[netip.Addr]*workload
}

func newAddressBook() *addressBook {
	return &addressBook{owner: map[netip.Addr]*lab.Pod{}, reserved: map[netip.Addr]*workload{}}
}

// add returns an error if a running pod has one of the addresses (I1).
func (a *addressBook) add(pod *lab.Pod) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(pod.Addresses) != 2 {
		return fmt.Errorf("pod %s has the addresses %s, want one of each family", pod, pod.Addresses)
	}
	for _, address := range pod.Addresses {
		if other := a.owner[address.Addr()]; other != nil {
			return fmt.Errorf("duplicate address: %s belongs to %s and to %s", address.Addr(), other, pod)
		}
		if w := a.reserved[address.Addr()]; w != nil {
			return fmt.Errorf("duplicate address: %s belongs to %s and to %s", address.Addr(), w.name, pod)
		}
		a.owner[address.Addr()] = pod
	}
	return nil
}

func (a *addressBook) remove(pod *lab.Pod) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, address := range pod.Addresses {
		delete(a.owner, address.Addr())
	}
}

// reserve is add for the first pod of a workload.
func (a *addressBook) reserve(w *workload, pod *lab.Pod) error {
	if err := a.add(pod); err != nil {
		return err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, address := range pod.Addresses {
		a.reserved[address.Addr()] = w
		delete(a.owner, address.Addr())
	}
	return nil
}

func (a *addressBook) release(w *workload) {
	a.mu.Lock()
	defer a.mu.Unlock()
	maps.DeleteFunc(a.reserved, func(_ netip.Addr, owner *workload) bool { return owner == w })
}

// compare returns nil if the blocks allocate each pod's addresses to that pod, and otherwise only stashes, tunnel addresses
// and egress addresses.
func (a *addressBook) compare(blocks []v3.IPAMBlock) error {
	a.mu.Lock()
	unseen := maps.Clone(a.owner)
	reserved := maps.Clone(a.reserved)
	a.mu.Unlock()
	var errs []error
	for _, block := range blocks {
		cidr, err := netip.ParsePrefix(block.Spec.CIDR)
		if err != nil {
			return err
		}
		address := cidr.Addr()
		for _, attribute := range block.Spec.Allocations {
			handle := ""
			if attribute != nil && block.Spec.Attributes[*attribute].HandleID != nil {
				handle = *block.Spec.Attributes[*attribute].HandleID
			}
			switch pod := unseen[address]; {
			case reserved[address] != nil && handle != "":
				errs = append(errs, reserved[address].checkAllocation(handle, block.Spec.Attributes[*attribute]))
				delete(reserved, address)
			case pod != nil && !strings.HasSuffix(handle, "."+pod.ContainerID):
				errs = append(errs, fmt.Errorf("address %s of pod %s is allocated to %q", address, pod, handle))
			case pod == nil && handle != "" && !strings.HasPrefix(handle, ipam.StashPrefix) && !strings.Contains(handle, "-tunnel-addr-") && !slices.Contains(slices.Collect(maps.Values(egressSources)), address):
				errs = append(errs, fmt.Errorf("leaked address: %s is allocated to %q", address, handle))
			}
			delete(unseen, address)
			address = address.Next()
		}
	}
	for address, pod := range unseen {
		errs = append(errs, fmt.Errorf("address %s of pod %s is in no block", address, pod))
	}
	for address, w := range reserved {
		errs = append(errs, fmt.Errorf("address %s of %s is not allocated", address, w.name))
	}
	return errors.Join(errs...)
}

// checkAddresses waits until the blocks agree with the running pods.
func (b *testbed) checkAddresses(ctx context.Context) error {
	return await(ctx, "addresses", func() error {
		blocks, err := b.store.blocks(ctx)
		if err != nil {
			return err
		}
		return b.pods.compare(blocks)
	})
}
