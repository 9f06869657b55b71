package server

import (
	"context"
	"errors"

	"github.com/vishvananda/netlink"

	"github.com/causeway-net/causeway/cni-plugin/veth"
	"github.com/causeway-net/causeway/internal/model"
)

// detachVanished detaches the pods with persistent addresses whose links are gone. If the runtime sends no DEL, such a
// pod would block its workload on every node.
func (s *Server) detachVanished(ctx context.Context, owned map[string]veth.Owner) {
	linked := map[model.AttachmentKey]bool{}
	for _, owner := range owned {
		linked[owner.Key] = true
	}
	for _, ep := range s.IPAM.Endpoints() {
		if ep.Owner.Kind == "" || ep.HostInterface == "" || linked[ep.Key] {
			continue
		}
		if err := s.detachIfVanished(ctx, ep.Key); err != nil && ctx.Err() == nil {
			s.Log.Error("cannot detach a pod whose link is gone", "attachment", ep.Key.String(), "error", err)
		}
	}
}

// detachIfVanished checks the link again under the locks of a DEL. A link without an owner mark also counts (I1).
func (s *Server) detachIfVanished(ctx context.Context, key model.AttachmentKey) error {
	ctx, cancel := context.WithTimeout(ctx, undoTimeout)
	defer cancel()
	s.gc.RLock()
	defer s.gc.RUnlock()
	unlock, err := s.containers.LockContext(ctx, key.ContainerID)
	if err != nil {
		return err
	}
	defer unlock()
	ep, ok := s.IPAM.Endpoint(key)
	if !ok || ep.HostInterface == "" {
		return nil
	}
	if _, err := netlink.LinkByName(ep.HostInterface); !errors.As(err, new(netlink.LinkNotFoundError)) {
		return err
	}
	if s.Changed != nil {
		defer s.Changed()
	}
	if err := s.Dataplane.Detach(ctx, ep); err != nil {
		return err
	}
	if _, err := s.IPAM.Release(ctx, key.ContainerID, key.IfName); err != nil {
		return err
	}
	s.Log.Info("pod detached, because its link is gone", "attachment", key.String(), "addresses", ep.Addresses)
	return nil
}
