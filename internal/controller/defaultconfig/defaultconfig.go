// Package defaultconfig is the controller loop that creates the configuration objects named "default".
package defaultconfig

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/metadata"
	"k8s.io/client-go/tools/cache"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/controller"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/process/reconcile"
)

// defaultObject is the name of the cluster-wide object of each configuration kind.
const defaultObject = "default"

// defaultFelix and the functions below return the objects that every Calico cluster has, and that users and tools
// expect to patch. They set the fields that calico/node (ensureDefaultConfig) and kube-controllers (pkg/config) set,
// where Causeway supports them. Every value equals the built-in default.
func defaultFelix() *v3.FelixConfiguration {
	return &v3.FelixConfiguration{
		TypeMeta: typeMeta(v3.KindFelixConfiguration), Name: defaultObject,
		Spec: v3.FelixConfigurationSpec{LogSeverityScreen: "Info", ReportingInterval: &metav1.Duration{}},
	}
}

// defaultBGP returns the object that Calico's operator creates. The mesh is also enabled without it.
func defaultBGP() *v3.BGPConfiguration {
	on := true
	return &v3.BGPConfiguration{
		TypeMeta: typeMeta(v3.KindBGPConfiguration), Name: defaultObject,
		Spec: v3.BGPConfigurationSpec{NodeToNodeMeshEnabled: &on},
	}
}

func defaultIPAM() *v3.IPAMConfiguration {
	auto := true
	return &v3.IPAMConfiguration{
		TypeMeta: typeMeta(v3.KindIPAMConfiguration), Name: defaultObject,
		Spec: v3.IPAMConfigurationSpec{AutoAllocateBlocks: &auto},
	}
}

func defaultKubeControllers() *v3.KubeControllersConfiguration {
	return &v3.KubeControllersConfiguration{
		TypeMeta: typeMeta(v3.KindKubeControllersConfiguration), Name: defaultObject,
		Spec: v3.KubeControllersConfigurationSpec{
			LogSeverityScreen: "Info", HealthChecks: v3.Enabled,
			Controllers: v3.ControllersConfig{
				Node:         &v3.NodeControllerConfig{HostEndpoint: &v3.AutoHostEndpointConfig{AutoCreate: v3.Disabled, CreateDefaultHostEndpoint: string(v3.Enabled)}},
				LoadBalancer: &v3.LoadBalancerControllerConfig{AssignIPs: v3.AllServices},
			},
		},
	}
}

func typeMeta(kind string) metav1.TypeMeta {
	return metav1.TypeMeta{APIVersion: v3.SchemeGroupVersion.String(), Kind: kind}
}

// configurer creates missing default configurations once per leadership term and never modifies an existing spec. It
// also writes the effective settings to the status of the KubeControllersConfiguration.
type configurer struct {
	log   *slog.Logger
	kcc   cache.Store
	nodes cache.Store
	mode  func() v3.AssignIPs

	felixClient kubeapi.Resource[*v3.FelixConfiguration, *v3.FelixConfigurationList]
	bgpClient   kubeapi.Resource[*v3.BGPConfiguration, *v3.BGPConfigurationList]
	ipamClient  kubeapi.Resource[*v3.IPAMConfiguration, *v3.IPAMConfigurationList]
	kccClient   kubeapi.Resource[*v3.KubeControllersConfiguration, *v3.KubeControllersConfigurationList]

	metadata metadata.Interface
	skip     []string // kinds

	created, disowned bool
}

// kinds have an object named "default".
var kinds = []string{v3.KindBGPConfiguration, v3.KindFelixConfiguration, v3.KindIPAMConfiguration, v3.KindKubeControllersConfiguration}

// Loop creates the default objects and maintains the status of the KubeControllersConfiguration.
type Loop struct {
	// Skip has the kinds whose object another tool creates. Helm refuses to install an object that exists.
	Skip []string
}

// Check returns an error if Skip has an unknown kind.
func (l Loop) Check() error {
	for _, kind := range l.Skip {
		if !slices.Contains(kinds, kind) {
			return fmt.Errorf("--no-default-configurations %q: want some of %s", kind, strings.Join(kinds, ", "))
		}
	}
	return nil
}

// Setup implements controller.Loop.
func (l Loop) Setup(t *controller.Term) error {
	c, kcc := t.Clients.V3, t.KubeControllers()
	f := &configurer{
		metadata: t.Clients.Metadata, skip: l.Skip,
		log: t.Log, kcc: kcc.GetStore(), mode: func() v3.AssignIPs { return controller.AssignIPs(kcc) },
		nodes:       t.Nodes(watch.AnnotationWireGuardKey, watch.AnnotationWireGuardKeyV6).GetStore(),
		felixClient: kubeapi.NewResource[v3.FelixConfiguration, v3.FelixConfigurationList](c, "felixconfigurations", ""),
		bgpClient:   kubeapi.NewResource[v3.BGPConfiguration, v3.BGPConfigurationList](c, "bgpconfigurations", ""),
		ipamClient:  kubeapi.NewResource[v3.IPAMConfiguration, v3.IPAMConfigurationList](c, "ipamconfigurations", ""),
		kccClient:   kubeapi.NewResource[v3.KubeControllersConfiguration, v3.KubeControllersConfigurationList](c, "kubecontrollersconfigurations", ""),
	}
	// Changes of the KubeControllersConfiguration trigger the loop, so the resync can be rare.
	loop := (&reconcile.Loop{Name: "default configurations", Log: t.Log, Apply: f.apply, Resync: 24 * time.Hour, MinBackoff: time.Second, MaxBackoff: time.Minute}).Init()
	t.GoAfterSync(loop)
	return controller.OnChange(kcc, func(_, _ *v3.KubeControllersConfiguration) { loop.Poke() })
}

func (f *configurer) apply(ctx context.Context, _ bool) error {
	ctx, cancel := context.WithTimeout(ctx, kubeapi.RequestTimeout)
	defer cancel()
	if !f.created {
		err := errors.Join(
			f.createFelix(ctx),
			create(ctx, f, f.bgpClient, defaultBGP()),
			create(ctx, f, f.ipamClient, defaultIPAM()),
			create(ctx, f, f.kccClient, defaultKubeControllers()))
		if err != nil {
			return err
		}
		f.created = true
	}
	return errors.Join(f.disown(ctx), f.writeStatus(ctx))
}

// disown leaves the fields of the default objects to users. It includes the objects that an earlier release created.
func (f *configurer) disown(ctx context.Context) error {
	if f.disowned {
		return nil
	}
	for _, kind := range kinds {
		if err := controller.DisownSpec(ctx, f.metadata, strings.ToLower(kind)+"s", defaultObject); err != nil {
			return err
		}
	}
	f.disowned = true
	return nil
}

func (f *configurer) writeStatus(ctx context.Context) error {
	obj, exists, _ := f.kcc.GetByKey(defaultObject)
	if !exists {
		return nil // deleted, or not yet in the cache; its arrival triggers the loop
	}
	have := obj.(*v3.KubeControllersConfiguration)
	want := &v3.KubeControllersConfigurationStatus{RunningConfig: f.running(ctx, &have.Spec)}
	if reflect.DeepEqual(have.Status, want) {
		return nil
	}
	o := have.DeepCopy()
	o.Status = want
	if _, err := f.kccClient.UpdateStatus(ctx, o, metav1.UpdateOptions{}); err != nil && !apierrors.IsConflict(err) && !apierrors.IsNotFound(err) {
		return fmt.Errorf("write the status of KubeControllersConfiguration %s: %w", o.Name, err)
	}
	return nil
}

// createFelix creates nothing while a node has a WireGuard key. The agents keep WireGuard required while the object is
// missing, and a new object would switch it off.
func (f *configurer) createFelix(ctx context.Context) error {
	for _, obj := range f.nodes.List() {
		if a := obj.(*corev1.Node).Annotations; a[watch.AnnotationWireGuardKey] != "" || a[watch.AnnotationWireGuardKeyV6] != "" {
			return nil
		}
	}
	return create(ctx, f, f.felixClient, defaultFelix())
}

// running returns the effective configuration: the supported fields of s, with defaults for those that are unset.
func (f *configurer) running(ctx context.Context, s *v3.KubeControllersConfigurationSpec) *v3.KubeControllersConfigurationSpec {
	out := defaultKubeControllers().Spec
	out.LogSeverityScreen = "Error"
	for _, l := range []struct {
		level slog.Level
		name  string
	}{{slog.LevelWarn, "Warning"}, {slog.LevelInfo, "Info"}, {slog.LevelDebug, "Debug"}} {
		if f.log.Enabled(ctx, l.level) {
			out.LogSeverityScreen = l.name
		}
	}
	if n := s.Controllers.Node; n != nil && n.HostEndpoint != nil {
		h := out.Controllers.Node.HostEndpoint
		h.AutoCreate = cmp.Or(n.HostEndpoint.AutoCreate, h.AutoCreate)
		h.CreateDefaultHostEndpoint = cmp.Or(n.HostEndpoint.CreateDefaultHostEndpoint, h.CreateDefaultHostEndpoint)
		h.Templates = n.HostEndpoint.Templates
	}
	out.Controllers.LoadBalancer.AssignIPs = f.mode()
	return &out
}

// create creates a cluster-scoped object unless one with that name exists, or its kind is skipped.
func create[T interface {
	metav1.Object
	runtime.Object
}](ctx context.Context, f *configurer, c interface {
	Create(context.Context, T, metav1.CreateOptions) (T, error)
}, o T) error {
	kind := o.GetObjectKind().GroupVersionKind().Kind
	if slices.Contains(f.skip, kind) {
		return nil
	}
	_, err := c.Create(ctx, o, metav1.CreateOptions{FieldManager: controller.Name})
	switch {
	case err == nil:
		f.log.Info("default configuration created", "kind", kind, "name", o.GetName())
	case !apierrors.IsAlreadyExists(err):
		return fmt.Errorf("create %s %s: %w", kind, o.GetName(), err)
	}
	return nil
}
