package blockroutes

import (
	"net/netip"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/model"
)

// appendShared appends an address if its attribute has an alternate holder.
func appendShared(list []model.SharedAddress, addr netip.Addr, a *v3.AllocationAttribute) []model.SharedAddress {
	if a.AlternateOwnerAttrs[attrNode] == "" {
		return list
	}
	return append(list, model.SharedAddress{Addr: addr, Active: holderOf(a.ActiveOwnerAttrs), Alternate: holderOf(a.AlternateOwnerAttrs)})
}

func holderOf(attrs map[string]string) model.Holder {
	return model.Holder{Node: attrs[attrNode], Pod: attrs["pod"], MigrationUID: attrs["vmim-uid"]}
}
