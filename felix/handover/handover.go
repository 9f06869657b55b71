// Package handover moves a node's kernel state between Calico and Causeway without losing a packet.
//
// Each side can restart without loss. Adopt therefore leaves the routes and tunnel devices as a crashed agent would
// have, and Return leaves them as a stopped calico-node would have. The rules of the old side stay until the new side
// has programmed its own.
//
// All functions work in the network namespace of the calling thread, and can be repeated after a crash.
package handover

import (
	"log/slog"

	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/internal/model"
)

// Config describes the node and its cluster. A field is required unless it is marked optional.
type Config struct {
	Log      *slog.Logger
	Node     string
	StateDir string // the directory of StateFile
	Calico   takeover.Calico
	// Snapshot has the pools, the nodes and the BGP peers. Adopt requires it. Without it Return uses the pools and
	// tunnel addresses that Adopt saved. RemoveRules does not use it.
	Snapshot *model.Snapshot
}
