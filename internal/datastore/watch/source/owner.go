package source

import (
	"context"
	"errors"
	"fmt"

	"github.com/causeway-net/causeway/internal/datastore/owner"
	"github.com/causeway-net/causeway/internal/datastore/watch/kube"
	"github.com/causeway-net/causeway/internal/model"
)

// withOwner verifies a pod's claim of persistent addresses.
func (s *Source) withOwner(ctx context.Context, namespace, name string, pod kube.Workload) (model.PodMetadata, error) {
	const takeover = "the takeover of Calico is not finished"
	declined := calicoFrees(s.cfg.Clients.CalicoMinor, pod.Claim.Kind)
	if declined && pod.Claim.MigrationUID == "" {
		pod.Declined = takeover
		return pod.PodMetadata, nil
	}
	snap := s.latest.Load()
	if snap == nil {
		return model.PodMetadata{}, fmt.Errorf("persistent addresses of pod %s/%s: the IPAMConfiguration was not read yet", namespace, name)
	}
	verified, err := pod.Claim.Verify(ctx, s.cfg.Clients, owner.Pod{Namespace: namespace, Name: name, Node: s.cfg.Node}, snap.IPAM)
	if err != nil {
		return model.PodMetadata{}, fmt.Errorf("persistent addresses of pod %s/%s: %w", namespace, name, err)
	}
	pod.Persistence = verified
	if declined && pod.Owner.Kind != "" {
		pod.Owner = model.AddressOwner{}
		pod.Declined = takeover
	}
	return pod.PodMetadata, nil
}

// calicoFrees reports whether calico-kube-controllers runs, and could free a persistent address of that kind while it is
// in use. It remembers the first pod and node of each allocation. Since 3.32 it checks a virtual machine instead.
func calicoFrees(minor int, kind string) bool {
	const firstWithMachines = 32
	return minor != 0 && (kind != model.KindVirtualMachine || minor < firstWithMachines)
}

// WatchMachine calls changed with the placement of ep's virtual machine, and again after each change. It blocks until
// ctx is cancelled. The first result without an error comes from a consistent read.
func (s *Source) WatchMachine(ctx context.Context, ep model.Endpoint, changed func(model.Placement)) {
	if s.kube == nil {
		changed(model.Placement{Err: errors.New("virtual machines need the Kubernetes datastore")})
		<-ctx.Done()
		return
	}
	owner.WatchMachine(ctx, s.cfg.Clients, owner.Pod{Namespace: ep.Namespace, Name: ep.Pod, Node: s.cfg.Node}, ep.Owner, changed)
}
