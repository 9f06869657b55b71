package calico

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/causeway-net/causeway/test/cluster/internal/image"
)

// OperatorVar is the environment variable that names a directory with bin/operator. That must be the version of the
// tigera operator that Calico's manifest names.
const OperatorVar = "CAUSEWAY_OPERATOR_PREBUILT"

const operatorProgram = "bin/operator"

// The operator's files in Calico's repository.
const (
	operatorCRDs     = "manifests/operator-crds.yaml"
	operatorManifest = "manifests/tigera-operator.yaml"
)

// OpenOperator returns the release of Open, to be installed by the operator in the directory of OperatorVar.
func OpenOperator() (*Release, error) {
	r, err := Open()
	if err != nil {
		return nil, err
	}
	dir := os.Getenv(OperatorVar)
	if err := checkFiles(dir, []string{operatorProgram}); err != nil {
		return nil, fmt.Errorf("%s=%s: %w; set it to a directory with the tigera operator in bin/ (test/cluster/README.md)", OperatorVar, dir, err)
	}
	if err := checkFiles(r.source, []string{operatorCRDs, operatorManifest, "bin/calico-typha", "bin/apiserver", "bin/goldmane", "bin/health"}); err != nil {
		return nil, fmt.Errorf("%s=%s: %w; add them for the operator (test/cluster/README.md)", PrebuiltVar, r.source, err)
	}
	r.operator = filepath.Join(dir, operatorProgram)
	return r, nil
}

var imageField = regexp.MustCompile(`(?m)^ +image: (\S+)$`)

// operatorFiles returns the files of an installation, and the name of the operator's image. Calico's files are not edited.
func (r *Release) operatorFiles(cfg Config) (files []File, operatorImage string, err error) {
	crds, err := os.ReadFile(filepath.Join(r.source, operatorCRDs))
	if err != nil {
		return nil, "", err
	}
	operator, err := os.ReadFile(filepath.Join(r.source, operatorManifest))
	if err != nil {
		return nil, "", err
	}
	name := imageField.FindSubmatch(operator)
	if name == nil {
		return nil, "", fmt.Errorf("%s names no image", operatorManifest)
	}
	resources, err := customResources(cfg)
	return []File{
		{Name: "operator-crds", YAML: string(crds), ServerSide: true},
		{Name: "objects", YAML: cfg.Objects},
		{Name: "tigera-operator", YAML: string(operator)},
		{Name: "custom-resources", YAML: resources},
	}, string(name[1]), err
}

// resourcesFormat lacks Whisker and the CSI driver, whose images need programs of other projects. The FlexVolume driver
// would write to the host's /usr.
const resourcesFormat = `apiVersion: operator.tigera.io/v1
kind: Installation
metadata: {name: default}
spec:
  flexVolumePath: None
  kubeletVolumePluginPath: None
  cni: {type: Calico, ipam: {type: %s}}
  calicoNetwork: {bgp: %s, ipPools: [%s]}
---
apiVersion: operator.tigera.io/v1
kind: APIServer
metadata: {name: default}
spec: {}
---
apiVersion: operator.tigera.io/v1
kind: Goldmane
metadata: {name: default}
`

func customResources(cfg Config) (string, error) {
	enabled := map[bool]string{true: "Enabled", false: "Disabled"}
	encapsulation := map[string]string{"Never": "None", "Always": "VXLAN", "CrossSubnet": "VXLANCrossSubnet"}
	var pools []string
	for document := range strings.SplitSeq(cfg.Pools, "\n---\n") {
		var p struct {
			Metadata struct{ Name string }
			Spec     struct {
				CIDR, VXLANMode string
				BlockSize       int
				NATOutgoing     bool
			}
		}
		if err := yaml.Unmarshal([]byte(document), &p); err != nil {
			return "", fmt.Errorf("pools: %w", err)
		}
		pools = append(pools, fmt.Sprintf("{name: %s, cidr: %q, blockSize: %d, encapsulation: %s, natOutgoing: %s}",
			p.Metadata.Name, p.Spec.CIDR, p.Spec.BlockSize, encapsulation[p.Spec.VXLANMode], enabled[p.Spec.NATOutgoing]))
	}
	ipam := "Calico"
	if cfg.HostLocal {
		ipam = "HostLocal"
	}
	return fmt.Sprintf(resourcesFormat, ipam, enabled[cfg.BGP], strings.Join(pools, ", ")), nil
}

// operatorImages returns the images that only the operator's installation needs.
func (r *Release) operatorImages(operatorImage, nodeImage string) []*image.Image {
	typha, goldmane := r.componentImage(nodeImage, "typha", "calico-typha"), r.componentImage(nodeImage, "goldmane", "goldmane")
	goldmane.Copy("/health", filepath.Join(r.bin, "health"), 0o755)
	return []*image.Image{programImage(operatorImage, r.operator), typha, goldmane, r.componentImage(nodeImage, "apiserver", "apiserver")}
}
