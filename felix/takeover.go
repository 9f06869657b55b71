package felix

import (
	"context"
	"os"

	"github.com/causeway-net/causeway/felix/features/wireguard"
	"github.com/causeway-net/causeway/felix/handover"
	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/numbers"
	"github.com/causeway-net/causeway/internal/process/rundir"
)

// These functions move a node between Calico and Causeway. Each can be repeated after a crash. AdoptRoutes,
// ReturnRoutes and RemoveRules must not run beside a Dataplane's tasks.

// HandoverConfig configures AdoptRoutes, ReturnRoutes and RemoveRules.
type HandoverConfig = handover.Config

// CalicoLink is the host's end of a pod's link.
type CalicoLink = handover.Link

// CalicoLinks returns the pods' links, whichever side created them, sorted by name. It changes nothing.
func CalicoLinks() ([]CalicoLink, error) { return handover.Links() }

// CheckEncryption returns an error if Calico encrypts traffic that Causeway would not. The snapshot must have the node.
func CheckEncryption(snap *model.Snapshot, node string) error {
	return wireguard.CheckAdoption(snap, node)
}

// EncryptionErr returns an error if WireGuard is enabled, and its tunnel reaches no other node.
func (d *Dataplane) EncryptionErr() error { return d.wireguard.Isolated() }

// AdoptRoutes marks Calico's routes and tunnel devices as Causeway's. calico-node must have ended.
func AdoptRoutes(cfg HandoverConfig) error { return handover.Adopt(cfg) }

// ReturnRoutes gives all of Causeway's routes the form that Calico expects, and unmarks the tunnel devices.
func ReturnRoutes(cfg HandoverConfig) error { return handover.Return(cfg) }

// CalicoRules reports whether iptables or nftables has rules of Calico's Felix. It runs iptables-save.
func CalicoRules() (present bool, err error) { return handover.HasRules(context.Background()) }

// CalicoProgrammed returns an error that names the missing rules until Calico's Felix filters the packets of the given
// pod links. It skips links that do not exist.
func CalicoProgrammed(links []string) error { return handover.Programmed(context.Background(), links) }

// RemoveRules removes Causeway's rules, limits, flowtable and WireGuard routes, and leaves Calico's. Call it only
// after CalicoProgrammed has succeeded.
func RemoveRules(ctx context.Context, cfg HandoverConfig) error {
	return handover.RemoveRules(ctx, cfg)
}

// chooseMarks returns the packet marks of policy. The marks of a takeover stay until the host reboots: a starting agent
// keeps the previous agent's chains, and would drop the packets that they allow with other marks.
func chooseMarks(cfg *Config) (policy.Marks, error) {
	path := cfg.RunDir.Path("takeover-marks")
	if cfg.Takeover {
		return handover.Marks, rundir.Save(path, nil)
	}
	if _, err := os.Stat(path); err == nil {
		return handover.Marks, nil
	}
	return policy.NewMarks(numbers.PolicyMarks)
}
