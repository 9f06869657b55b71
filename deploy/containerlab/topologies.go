// Package containerlab embeds the topologies of this directory, so that causeway-lab works without a checkout.
package containerlab

import (
	"embed"
	"os"
)

//go:embed README.md bird-tor-md5 dual-stack egress one-subnet route-reflectors three-racks two-clusters two-racks two-tors unnumbered
var files embed.FS

// Write copies the topologies into dir. It fails if one of the files exists.
func Write(dir string) error { return os.CopyFS(dir, files) }
