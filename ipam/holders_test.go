package ipam_test

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/ipam"
)

// A borrowed block leaves the snapshot with the node's last holder. That is a deletion only while the pod runs.
func TestReturnedBlockIsNotDeleted(t *testing.T) {
	only := pool(t, "a", "10.0.0.0/24", 28)
	n1, n2 := pair(t, only)
	addrs := n1.add(replica("a"))
	n1.leave("a")
	var log strings.Builder
	n2.cfg.Log = slog.New(slog.NewTextHandler(&log, nil))
	n2.reopen(snapshot(only))
	borrowing := snapshot(only)
	for _, block := range blocks(t, n1.client.Store) {
		borrowing.Blocks = append(borrowing.Blocks, model.Block{CIDR: block.CIDR, Node: "n1"})
	}
	n2.gets(replica("b"), addrs)
	n2.Set(borrowing)

	store := n2.hook()
	store.update = func(block *ipam.Block) error {
		defer n2.Set(snapshot(only))
		return store.Store.Update(ctx, block)
	}
	n2.leave("b")
	n2.holders(1, "/")
	if strings.Contains(log.String(), "was deleted") {
		t.Errorf("a warning after the release:\n%s", &log)
	}

	n2.gets(replica("c"), addrs)
	n2.Set(borrowing)
	n2.Set(snapshot(only))
	if !strings.Contains(log.String(), "was deleted") {
		t.Error("no warning while the pod runs")
	}
}
