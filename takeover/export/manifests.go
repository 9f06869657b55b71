package export

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/yaml"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/calico/installation"
	"github.com/causeway-net/causeway/internal/calico/takeover/convert"
	"github.com/causeway-net/causeway/internal/kernel/nodeaddr"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/takeover/calicoapi"
	"github.com/causeway-net/causeway/takeover/detect"
)

// Options select the content of Manifests.
type Options struct {
	Blocks bool // include the IPAMBlocks
	// DisablePools disables the pools of pods and tunnels, for a migration in which Calico still allocates from them.
	DisablePools bool
}

// Manifests configure Causeway as the cluster's Calico is configured.
type Manifests struct {
	Objects    []*unstructured.Unstructured `json:"objects"` // of projectcalico.org/v3, in the order of Sort
	HelmValues map[string]any               `json:"helmValues"`
	// Notes name the settings that were changed or have no equivalent.
	Notes []string `json:"notes,omitempty"`
}

// ErrNotStored is the error for a cluster that has no objects of crd.projectcalico.org/v1.
var ErrNotStored = errors.New("this cluster has no objects of crd.projectcalico.org/v1; for another datastore, " +
	"save them with `calicoctl get KIND -A -o yaml`, and convert the files with `causewayctl check --print`")

// Settings returns the stored resources that hold configuration. The others hold allocations or describe Calico itself.
func Settings() []string {
	var out []string
	for _, k := range convert.Kinds {
		if !slices.Contains([]string{v3.KindIPAMBlock, v3.KindBlockAffinity, v3.KindIPAMHandle, v3.KindClusterInformation}, k.Kind) {
			out = append(out, k.CalicoResource)
		}
	}
	return out
}

// Enforced reports whether the objects of a kind decide which packets pass.
func Enforced(kind string) bool {
	return slices.Contains([]string{
		string(model.PolicyKubernetes), string(model.PolicyCluster), v3.KindNetworkPolicy, v3.KindGlobalNetworkPolicy,
		v3.KindTier, v3.KindNetworkSet, v3.KindGlobalNetworkSet, v3.KindHostEndpoint,
	}, kind)
}

// Convert reads Calico's objects, calico-node's environment and the operator's Installation, and converts them.
func Convert(ctx context.Context, cfg *rest.Config, opt Options) (*Manifests, error) {
	client, err := detect.NewClient(cfg)
	if err != nil {
		return nil, err
	}
	cluster, err := detect.Inspect(ctx, client)
	if err != nil {
		return nil, err
	}
	resources := append(Settings(), convert.EgressPolicy.CalicoResource)
	if opt.Blocks {
		resources = append(resources, "ipamblocks")
	}
	stored, err := ReadResources(ctx, client, resources)
	if err != nil {
		return nil, err
	}
	if len(stored) == 0 || cluster.DaemonSet != nil && cluster.Datastore != detect.Kubernetes {
		return nil, ErrNotStored
	}
	m := &Manifests{}
	names := map[model.Object]string{}
	for _, o := range stored {
		if convert.Deleted(o) {
			continue
		}
		converted, err := convert.ToV3(o)
		if err != nil {
			return nil, err
		}
		calicoapi.LabelHandles(converted)
		key := model.Object{Kind: converted.GetKind(), Namespace: converted.GetNamespace(), Name: converted.GetName()}
		if first, ok := names[key]; ok {
			return nil, fmt.Errorf("%s is stored twice, as %s and as %s; rename or delete one of them", key, first, o.GetName())
		}
		names[key] = o.GetName()
		for _, field := range convert.Unknown(o) {
			if Enforced(key.Kind) {
				return nil, fmt.Errorf("%s: Causeway does not have the field %s, and the policy could allow more without it; remove the field or the object in Calico first", key, field)
			}
			m.Notes = append(m.Notes, fmt.Sprintf("%s: %s is omitted, because Causeway does not have this field", key, field))
		}
		if support := detect.Field(converted, "spec", "egressIPSupport"); support != "" && support != "Disabled" {
			m.Notes = append(m.Notes, fmt.Sprintf("%s enables egress addresses, but EgressGateways are not exported; "+
				"apply them with the apiVersion causeway-net.github.io/v1, or the traffic of their clients is dropped", key))
		}
		m.Objects = append(m.Objects, converted)
	}
	if cluster.DaemonSet == nil {
		m.Notes = append(m.Notes, "calico-node was not found, so the settings of its environment are missing")
	} else {
		objects, notes := convert.Settings(cluster.Calico, m.Objects)
		m.Objects, m.Notes = objects, append(m.Notes, notes...)
	}
	Sort(m.Objects)
	for _, o := range m.Objects {
		unstructured.RemoveNestedField(o.Object, "metadata", "creationTimestamp")
		if o.GetKind() == v3.KindIPPool && opt.DisablePools {
			if err := disablePool(o); err != nil {
				return nil, err
			}
		}
	}
	return m, m.setHelmValues(cluster)
}

func disablePool(pool *unstructured.Unstructured) error {
	if uses, _, _ := unstructured.NestedStringSlice(pool.Object, "spec", "allowedUses"); slices.Contains(uses, "LoadBalancer") {
		return nil
	}
	return unstructured.SetNestedField(pool.Object, true, "spec", "disabled")
}

// setHelmValues converts the settings that are not objects in Causeway.
func (m *Manifests) setHelmValues(c *detect.Cluster) error {
	var e installation.Equivalent
	if c.Installation.GetName() != "" {
		data, err := c.Installation.MarshalJSON()
		if err != nil {
			return err
		}
		converted, problems := installation.Convert(data)
		for _, p := range problems {
			m.Notes = append(m.Notes, p.String())
		}
		if converted != nil { // the operator has already created its Objects
			e.Settings = slices.DeleteFunc(converted.Settings, func(s installation.Setting) bool {
				return strings.HasPrefix(s.Key, "controller.defaultPools.")
			})
		}
	}
	set := func(key string, value any, needed bool) {
		if needed {
			e.Settings = append(e.Settings, installation.Setting{Key: key, Value: value})
		}
	}
	// The controller must not create its own pools if it starts before these exist.
	set("controller.defaultPools.ipv4.cidr", "none", true)
	set("controller.defaultPools.ipv6.cidr", "none", true)
	env, cni := c.Calico.Env, c.Calico.CNI
	for _, family := range []string{"IP", "IP6"} {
		method, err := Autodetection(env, family)
		if err != nil {
			m.Notes = append(m.Notes, err.Error())
		}
		set("agent."+strings.ToLower(family)+"AutodetectionMethod", method, method != "")
	}
	for _, name := range slices.Sorted(maps.Keys(c.NodeEnv)) {
		if strings.HasPrefix(name, "FELIX_") || strings.HasPrefix(name, "IP") {
			m.Notes = append(m.Notes, fmt.Sprintf("%s=%s of calico-node differs between the nodes, and is not exported", name, c.NodeEnv[name]))
		}
	}
	for key, variable := range map[string]string{"host": "KUBERNETES_SERVICE_HOST", "port": "KUBERNETES_SERVICE_PORT"} {
		set("kubernetesService."+key, env[variable], env[variable] != "")
	}
	set("agent.cniBinDir", cni.BinDir, cni.BinDir != "" && cni.BinDir != "/opt/cni/bin")
	set("agent.cniConfDir", cni.ConfDir, cni.ConfDir != "" && cni.ConfDir != "/etc/cni/net.d")
	set("agent.allowIPForwarding", true, cni.IPForwarding)
	secrets := PasswordSecrets(m.Objects)
	set("agent.bgpSecrets", secrets, len(secrets) > 0)
	for _, name := range secrets {
		m.Notes = append(m.Notes, fmt.Sprintf("the Secret %s with BGP passwords is not exported; Causeway reads it in its own namespace", name))
	}
	m.HelmValues = e.HelmValues()
	return nil
}

// Autodetection returns the method for calico-node's variable IP or IP6. Calico's default is first-found. Without the
// value autodetect the address is fixed or the pod's host IP, and the agent's default applies.
func Autodetection(env map[string]string, variable string) (string, error) {
	method := env[variable+"_AUTODETECTION_METHOD"]
	switch env[variable] {
	case "none":
		return "none", nil
	case "autodetect":
		method = cmp.Or(method, "first-found")
	}
	if method == "" {
		return "", nil
	}
	if strings.Contains(method, "$(") {
		return "", fmt.Errorf("calico-node's %s_AUTODETECTION_METHOD %q refers to a variable that is not defined before it", variable, method)
	}
	if _, err := nodeaddr.Parse(method, variable == "IP6"); err != nil {
		return "", fmt.Errorf("calico-node's %s_AUTODETECTION_METHOD: %w", variable, err)
	}
	return method, nil
}

// PasswordSecrets returns the sorted names of the Secrets that BGPPeers and BGPConfigurations refer to.
func PasswordSecrets(objects []*unstructured.Unstructured) []string {
	var names []string
	for _, o := range objects {
		for _, field := range []string{"password", "nodeMeshPassword"} {
			if name := detect.Field(o, "spec", field, "secretKeyRef", "name"); name != "" {
				names = append(names, name)
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Write writes the objects as a YAML stream, after a comment with the Helm values.
func (m *Manifests) Write(w io.Writer) error {
	values, err := yaml.Marshal(m.HelmValues)
	if err != nil {
		return err
	}
	header := "# Install Causeway with these Helm values:\n"
	for line := range strings.Lines(string(values)) {
		header += "#   " + line
	}
	if _, err := io.WriteString(w, header); err != nil {
		return err
	}
	return WriteYAML(w, m.Objects)
}
