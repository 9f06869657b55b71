package main

import (
	"context"
	"strings"

	"github.com/causeway-net/causeway/test/cluster"
	"github.com/causeway-net/causeway/test/cluster/calico"
)

// The products' names are also the prefixes of their pods and service accounts.
const (
	causewayName = "causeway"
	calicoName   = "calico"
)

// product holds everything that differs between the two sides.
type product struct {
	name        string
	apiVersion  string // of pools and peers
	bfdManifest string // in this repository; empty if the product has no BFD
	install     func(context.Context, *cluster.Cluster) error
}

func causewayProduct() product {
	return product{name: causewayName, apiVersion: "projectcalico.org/v3", bfdManifest: "deploy/bfd.yaml",
		install: func(ctx context.Context, c *cluster.Cluster) error { return c.InstallManifest(ctx) }}
}

func calicoProduct(release *calico.Release) product {
	const apiVersion, separator = "crd.projectcalico.org/v1", "\n---\n"
	cfg := calico.Config{BGP: true}
	for object := range strings.SplitSeq(strings.ReplaceAll(cluster.Peering, causewayProduct().apiVersion, apiVersion), separator) {
		if strings.Contains(object, "kind: IPPool") {
			cfg.Pools += object + separator
		} else {
			cfg.Objects += object + separator
		}
	}
	return product{name: calicoName, apiVersion: apiVersion, install: func(ctx context.Context, c *cluster.Cluster) error {
		if _, err := release.Install(ctx, c, cfg); err != nil {
			return err
		}
		return c.AwaitSessions(ctx)
	}}
}
