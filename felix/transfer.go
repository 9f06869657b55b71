package felix

import "github.com/causeway-net/causeway/felix/migration/transfer"

// newTransfers returns the sessions that move the connections of migrating virtual machines. d.policy and d.names must
// be set.
func (d *Dataplane) newTransfers(key func() []byte) *transfer.Transfers {
	return transfer.New(transfer.Config{Log: d.cfg.Log, Key: key, Policy: d.policy, Names: d.names})
}
