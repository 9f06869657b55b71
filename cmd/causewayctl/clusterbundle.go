package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/causeway-net/causeway/internal/ctl/bundle"
	"github.com/causeway-net/causeway/internal/ctl/fleet"
	"github.com/causeway-net/causeway/internal/process/release"
	"github.com/causeway-net/causeway/internal/status"
)

// bundledNodes is the maximum number of nodes whose own bundle is included in a cluster bundle.
const bundledNodes = 10

// parts returns the bundle parts for the cluster, or for the node given by --node.
func (c *cluster) parts(ctx context.Context) ([]bundle.Part, error) {
	f, err := fleet.Open(c.Config, "causewayctl/"+release.Version(version))
	if err != nil {
		return nil, err
	}
	got, silent, err := fleet.QueryAll[status.Status](ctx, f, statusArgs...)
	if err != nil {
		return nil, err
	}
	summary := clusterTable{Nodes: map[string]any{}, Silent: silent}
	severity := map[string]int{}
	for node, st := range got {
		summary.Nodes[node] = st
		severity[node], _ = nodeLine(st, nil)
	}
	for _, s := range silent { // unreachable nodes have the highest priority
		severity[s.Node] = 100
	}
	worst := slices.SortedFunc(maps.Keys(severity), func(a, b string) int {
		if severity[a] != severity[b] {
			return severity[b] - severity[a]
		}
		return strings.Compare(a, b)
	})
	worst = worst[:min(len(worst), bundledNodes)]
	parts := []bundle.Part{{Name: "nodes.json", Read: func(_ context.Context, w io.Writer) error { return json.NewEncoder(w).Encode(summary) }}}
	for _, node := range worst {
		parts = append(parts, bundle.Part{Name: "nodes/" + node + ".tar.gz", Packed: true, Read: func(ctx context.Context, w io.Writer) error {
			var stderr strings.Builder
			if err := f.Run(ctx, node, []string{"bundle", "--output=-"}, w, &stderr); err != nil {
				return fmt.Errorf("%w %s", err, stderr.String())
			}
			return nil
		}})
	}
	return append(parts, logParts(ctx, f, worst)...), nil
}

// logParts returns the logs of the controller and of Causeway's pods on the given nodes.
func logParts(ctx context.Context, f *fleet.Fleet, nodes []string) []bundle.Part {
	logs, err := f.Logs(ctx)
	if err != nil {
		return []bundle.Part{{Name: "logs.txt", Read: func(context.Context, io.Writer) error { return err }}}
	}
	var out []bundle.Part
	for _, l := range logs {
		if l.Node == "" || slices.Contains(nodes, l.Node) {
			out = append(out, bundle.Part{Name: "logs/" + path.Join(l.Node, l.Pod, l.Container) + ".txt", Read: func(ctx context.Context, w io.Writer) error {
				return f.Tail(ctx, l, w)
			}})
		}
	}
	return out
}
