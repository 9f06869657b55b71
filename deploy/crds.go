// Package deploy embeds the CRDs, for checks of manifests without an API server.
package deploy

import "embed"

// CRDs has one file for each kind, in the directory "crds".
//
//go:embed crds/*.yaml
var CRDs embed.FS
