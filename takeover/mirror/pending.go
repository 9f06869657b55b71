package mirror

import (
	"context"
	"fmt"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"
)

// Pending returns the BlockAffinities and IPAMHandles of a node that do not match its blocks yet, as sorted "KIND NAME".
// It omits handles without addresses: they belong to no node and do not affect Calico. Pending only reads.
func Pending(ctx context.Context, cfg *rest.Config, node string) ([]string, error) {
	client, err := newClient(cfg)
	if err != nil {
		return nil, err
	}
	blockList, err := client.Resource(blockResource).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, fmt.Errorf("list Calico's IPAMBlocks: %w", err)
	}
	affinityList, err := client.Resource(affinityResource).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, fmt.Errorf("list Calico's BlockAffinities: %w", err)
	}
	var blocks []*block
	affinities := map[string]*affinity{} // nil for a missing object
	handles := map[string][]*block{}
	for i := range blockList.Items {
		b := parseBlock(&blockList.Items[i])
		if b.damaged {
			continue
		}
		if b.owner == node {
			blocks, affinities[b.affinityName()] = append(blocks, b), nil
		}
		for name, h := range b.holders {
			if h.node == node {
				handles[name] = append(handles[name], b)
			}
		}
	}
	for i := range affinityList.Items {
		if a := parseAffinity(&affinityList.Items[i]); a.spec.Node == node {
			affinities[a.Name] = a
		}
	}
	var pending []string
	for name, a := range affinities {
		if diffAffinity(name, a, blocks) != nil {
			pending = append(pending, key{kindAffinity, name}.String())
		}
	}
	for name, in := range handles {
		var have *handle
		if u, err := client.Resource(handleResource).Get(ctx, name, metav1.GetOptions{}); err == nil {
			have = parseHandle(u)
		} else if !apierrors.IsNotFound(err) {
			return nil, fmt.Errorf("read IPAMHandle %s: %w", name, err)
		}
		if diffHandle(name, have, in) != nil {
			pending = append(pending, key{kindHandle, name}.String())
		}
	}
	slices.Sort(pending)
	return pending, nil
}

// newClient returns a client whose rate limit allows one request for each pod of a node.
func newClient(cfg *rest.Config) (*dynamic.DynamicClient, error) {
	cfg = rest.CopyConfig(cfg)
	if cfg.QPS == 0 {
		cfg.QPS, cfg.Burst = 100, 200
	}
	client, err := dynamic.NewForConfig(cfg)
	if err != nil {
		return nil, fmt.Errorf("kubernetes API: %w", err)
	}
	return client, nil
}
