// Package detect finds Calico in a cluster, and describes how it was installed. It only reads.
package detect

import (
	"cmp"
	"context"
	"errors"
	"net"
	"regexp"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/rest"

	"github.com/causeway-net/causeway/internal/calico/installation"
	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/internal/calico/takeover/convert"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi/admin"
)

// ErrNoCalico is the error of Detect for a cluster without calico-node.
var ErrNoCalico = errors.New("no DaemonSet has a container named calico-node, so Calico does not run in this cluster")

// Datastore is the place of Calico's objects.
type Datastore string

// The datastores.
const (
	Kubernetes Datastore = "kubernetes" // the CRDs of crd.projectcalico.org/v1
	Etcd       Datastore = "etcdv3"
	NativeCRDs Datastore = "projectcalico.org/v3" // CRDs, from Calico 3.32
)

// Cluster is the result of Inspect.
type Cluster struct {
	// DaemonSets lists the DaemonSets of each network component, as NAMESPACE/NAME.
	DaemonSets map[Component][]string

	// The other fields are set only if DaemonSets has CalicoNode. They describe its first DaemonSet.
	Calico     takeover.Calico
	DaemonSet  *appsv1.DaemonSet
	Datastore  Datastore
	Enterprise bool
	// SecretEnv names calico-node's variables whose values are in Secrets, and its envFrom Secrets as "PREFIX*".
	SecretEnv []string
	// NodeEnv has calico-node's variables that differ between the nodes. A field of the pod appears as $(PATH).
	NodeEnv map[string]string
	// CNI is nil if Calico's network configuration is a file on the hosts.
	CNI *NetworkConfig
	// Installation is the operator's object. It is empty without the operator.
	Installation *unstructured.Unstructured

	multus []*appsv1.DaemonSet
}

// Detect describes the cluster's Calico, or returns ErrNoCalico. It does not decide whether a takeover is possible.
func Detect(ctx context.Context, cfg *rest.Config) (takeover.Calico, error) {
	client, err := NewClient(cfg)
	if err != nil {
		return takeover.Calico{}, err
	}
	c, err := Inspect(ctx, client)
	if err != nil {
		return takeover.Calico{}, err
	}
	if c.DaemonSet == nil {
		return takeover.Calico{}, ErrNoCalico
	}
	return c.Calico, nil
}

// Inspect finds the cluster's network components, and reads the configuration of calico-node.
func Inspect(ctx context.Context, client *Client) (*Cluster, error) {
	c := &Cluster{DaemonSets: map[Component][]string{}, Installation: &unstructured.Unstructured{}}
	err := EachItem(ctx, "daemonsets", client.Core.AppsV1().DaemonSets("").List, func(ds *appsv1.DaemonSet) {
		for _, component := range componentsOf(ds) {
			c.DaemonSets[component] = append(c.DaemonSets[component], ds.Namespace+"/"+ds.Name)
			if component == Multus {
				c.multus = append(c.multus, ds)
			}
			if component == CalicoNode && c.DaemonSet == nil {
				c.DaemonSet = ds
			}
		}
	})
	if err != nil || c.DaemonSet == nil {
		return c, err
	}
	ds := c.DaemonSet
	node := container(ds, string(CalicoNode))
	env, err := resolveEnv(ctx, client, ds, node)
	if err != nil {
		return nil, err
	}
	env.generalize()
	c.SecretEnv, c.NodeEnv = env.fromSecrets, public(env.perNode)
	c.Calico = takeover.Calico{Installer: takeover.Manifest, Namespace: ds.Namespace, DaemonSet: ds.Name, Env: public(env.values)}
	backend := env.values["CALICO_NETWORKING_BACKEND"]
	c.Calico.NoBGP = backend == "vxlan" || backend == "none" // any other value starts BIRD (node/filesystem/etc/rc.local)

	info, err := client.Get(ctx, convert.Stored.WithResource("clusterinformations"), "default")
	if err != nil {
		return nil, err
	}
	felix, err := client.Get(ctx, convert.Stored.WithResource("felixconfigurations"), "default")
	if err != nil {
		return nil, err
	}
	if err := c.findInstaller(ctx, client, node.Image); err != nil {
		return nil, err
	}
	if c.Datastore, err = datastore(ctx, client, env.values); err != nil {
		return nil, err
	}
	// calico-node writes its version at each start. An image can have a digest or a private tag instead.
	c.Calico.Version = cmp.Or(version(Field(info, "spec", "calicoVersion")), imageVersion(node.Image))
	variant := cmp.Or(Field(c.Installation, "spec", "variant"), Field(info, "spec", "variant"), "Calico")
	c.Enterprise = strings.Contains(variant, "Enterprise") || Field(info, "spec", "cnxVersion") != "" ||
		Field(info, "spec", "calicoEnterpriseVersion") != "" || strings.Contains(node.Image, "cnx-node")
	if FelixEnv(env.perNode, "healthHost") == "" { // otherwise the agents use the readiness of the pod
		c.Calico.HealthAddress = healthAddress(env.values, felix)
	}
	return c, c.readCNI(ctx, client)
}

func container(ds *appsv1.DaemonSet, name string) *corev1.Container {
	all := slices.Concat(ds.Spec.Template.Spec.Containers, ds.Spec.Template.Spec.InitContainers)
	if i := slices.IndexFunc(all, func(c corev1.Container) bool { return c.Name == name }); i >= 0 {
		return &all[i]
	}
	return nil
}

var installations = schema.GroupVersionResource{Group: installation.Group, Version: "v1", Resource: "installations"}

func (c *Cluster) findInstaller(ctx context.Context, client *Client, image string) (err error) {
	types := strings.Split(c.Calico.Env["CLUSTER_TYPE"], ",")
	operator := slices.Contains(types, "operator")
	for _, owner := range c.DaemonSet.OwnerReferences {
		operator = operator || owner.Kind == installation.Kind
	}
	switch {
	case operator:
		if c.Installation, err = client.Get(ctx, installations, "default"); err != nil {
			return err
		}
		// kubernetesProvider is RKE2 also if the user has installed the operator on RKE2.
		c.Calico.Installer = takeover.Operator
		if c.Installation.GetAnnotations()["meta.helm.sh/release-name"] == "rke2-calico" || strings.Contains(image, "mirrored-calico-node") {
			c.Calico.Installer = takeover.RKE2
		}
	case slices.Contains(types, "kubespray"):
		c.Calico.Installer = takeover.Kubespray
	case slices.Contains(types, "kops"):
		c.Calico.Installer = takeover.KOps
	default: // from Kubespray 2.27 only the ConfigMap has the type
		m, err := client.Core.CoreV1().ConfigMaps(c.DaemonSet.Namespace).Get(ctx, "calico-config", metav1.GetOptions{})
		if err == nil && slices.Contains(strings.Split(m.Data["cluster_type"], ","), "kubespray") {
			c.Calico.Installer = takeover.Kubespray
		}
		return admin.IgnoreNotFound(err)
	}
	return nil
}

// datastore follows libcalico-go/lib/apiconfig, which reads each variable also with the prefix CALICO_.
func datastore(ctx context.Context, client *Client, env map[string]string) (Datastore, error) {
	get := func(name string) string { return cmp.Or(env["CALICO_"+name], env[name]) }
	if kind := get("DATASTORE_TYPE"); kind == string(Etcd) || kind == "" && get("ETCD_ENDPOINTS")+get("ETCD_DISCOVERY_SRV") != "" {
		return Etcd, nil
	}
	stored, err := client.Serves(ctx, convert.Stored.WithResource("ippools"))
	if !stored || env["CALICO_API_GROUP"] == string(NativeCRDs) {
		return NativeCRDs, err
	}
	return Kubernetes, nil
}

var versionForm = regexp.MustCompile(`^v?(\d+\.\d+(\.\d+.*)?)$`)

// version returns text as a version with the prefix v, or "" if it is none.
func version(text string) string {
	if m := versionForm.FindStringSubmatch(text); m != nil {
		return "v" + m[1]
	}
	return ""
}

func imageVersion(image string) string {
	image, _, _ = strings.Cut(image, "@")
	_, tag, _ := strings.Cut(image[strings.LastIndexByte(image, '/')+1:], ":")
	return version(tag)
}

// healthAddress applies Felix's precedence: the environment, the FelixConfiguration, the default.
func healthAddress(env map[string]string, felix *unstructured.Unstructured) string {
	get := func(field string) string { return cmp.Or(FelixEnv(env, field), Field(felix, "spec", field)) }
	if !IsTrue(get("healthEnabled")) {
		return ""
	}
	host := get("healthHost")
	if ip := net.ParseIP(host); ip == nil || ip.IsUnspecified() {
		host = "127.0.0.1"
	}
	return net.JoinHostPort(host, cmp.Or(get("healthPort"), "9099"))
}
