package deploy

import _ "embed" // for the manifests

// Manifest is causeway.yaml, which `causewayctl takeover finish` applies.
//
//go:embed causeway.yaml
var Manifest string

// TakeoverManifest is takeover.yaml, which `causewayctl takeover start` applies.
//
//go:embed takeover.yaml
var TakeoverManifest string

// CalicoV1Manifest is calico-v1.yaml, which `causewayctl takeover finish --calico-v1` applies.
//
//go:embed calico-v1.yaml
var CalicoV1Manifest string
