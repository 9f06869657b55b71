package fleet

import (
	"context"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
)

// pageSize is the number of blocks in one list request.
const pageSize = 500

// Blocks reads all IPAMBlocks.
func (f *Fleet) Blocks(ctx context.Context) ([]v3.IPAMBlock, error) {
	blocks := kubeapi.NewResource[v3.IPAMBlock, v3.IPAMBlockList](f.clients.V3, "ipamblocks", "")
	var out []v3.IPAMBlock
	opts := metav1.ListOptions{Limit: pageSize}
	for {
		list, err := blocks.List(ctx, opts)
		if err != nil {
			return nil, fmt.Errorf("list IPAMBlocks: %w", err)
		}
		out = append(out, list.Items...)
		if opts.Continue = list.Continue; opts.Continue == "" {
			return out, nil
		}
	}
}
