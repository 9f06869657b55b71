package controller

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/metadata"
	"k8s.io/client-go/tools/cache"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/controller"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi/builtin"
	"github.com/causeway-net/causeway/internal/process/reconcile"
)

// decidedAnnotation is set on the ClusterInformation once the initial pools were created or found, and lists them.
// After that no default pool is created again, even if the user deletes it.
const decidedAnnotation = "causeway-net.github.io/default-pools"

const clusterInformation = "default"

// poolCreator creates the ClusterInformation and the default pools of a new cluster.
type poolCreator struct {
	*reconcile.Loop
	defaults Defaults
	core     *builtin.Client
	metadata metadata.Interface
	log      *slog.Logger
	nodes    cache.SharedIndexInformer
	event    controller.EventFunc

	infoClient kubeapi.Resource[*v3.ClusterInformation, *v3.ClusterInformationList]
	poolClient kubeapi.Resource[*v3.IPPool, *v3.IPPoolList]

	lastWarning string

	mu      sync.Mutex
	done    bool
	failure error
}

func newPoolCreator(t *term) *poolCreator {
	c := t.Clients.V3
	f := &poolCreator{
		defaults: t.cfg.Defaults, core: t.Clients.Core, metadata: t.Clients.Metadata, event: t.Event, log: t.Log, nodes: t.nodes,
		failure:    errors.New("the default IPPools have not been set up yet"),
		infoClient: kubeapi.NewResource[v3.ClusterInformation, v3.ClusterInformationList](c, "clusterinformations", ""),
		poolClient: kubeapi.NewResource[v3.IPPool, v3.IPPoolList](c, "ippools", ""),
	}
	// After its first success apply does nothing. Until then it is retried with backoff and when a pool changes.
	f.Loop = (&reconcile.Loop{Name: "default pools", Log: t.Log, Apply: f.apply, Resync: 24 * time.Hour, MinBackoff: time.Second, MaxBackoff: time.Minute}).Init()
	return f
}

// problem returns the reason why the initial pools have not been set up, or nil.
func (f *poolCreator) problem() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.failure
}

func (f *poolCreator) apply(ctx context.Context, _ bool) error {
	f.mu.Lock()
	done := f.done
	f.mu.Unlock()
	if done {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, kubeapi.RequestTimeout)
	defer cancel()
	failure := f.makePools(ctx)
	// Users apply their own settings to the default pools, also to those of an earlier release. Readiness does not depend on it.
	err := errors.Join(failure,
		controller.DisownSpec(ctx, f.metadata, "ippools", defaultPool4),
		controller.DisownSpec(ctx, f.metadata, "ippools", defaultPool6))
	f.mu.Lock()
	f.failure, f.done = failure, err == nil
	f.mu.Unlock()
	return err
}

// makePools creates the default pools, at most once per cluster.
func (f *poolCreator) makePools(ctx context.Context) error {
	info, err := f.information(ctx)
	if err != nil {
		return err
	}
	if info.Annotations[decidedAnnotation] != "" || f.defaults.None {
		return nil
	}
	// List from the API server: the informer's first list may be stale and miss a new pool.
	list, err := f.poolClient.List(ctx, metav1.ListOptions{})
	if err != nil {
		return fmt.Errorf("list IPPools: %w", err)
	}
	var found []string
	for i := range list.Items {
		if servesPods(&list.Items[i]) {
			found = append(found, list.Items[i].Name)
		}
	}
	if len(found) > 0 {
		slices.Sort(found)
		return f.recordDecision(ctx, info, "found: "+strings.Join(found, ", "))
	}
	e, err := f.readNetworks(ctx)
	if err != nil {
		return err
	}
	pools, err := f.defaults.pools(e)
	if err != nil {
		err = fmt.Errorf("no default IPPool was created: %w", err)
		if err.Error() != f.lastWarning {
			f.lastWarning = err.Error()
			f.event(corev1.ObjectReference{APIVersion: v3.SchemeGroupVersion.String(), Kind: v3.KindClusterInformation, Name: info.Name, UID: info.UID},
				corev1.EventTypeWarning, "NoDefaultPool", "CreateIPPool", f.lastWarning)
		}
		return err
	}
	var names []string
	for _, p := range pools {
		_, err := f.poolClient.Create(ctx, p, metav1.CreateOptions{FieldManager: controller.Name})
		if err != nil && !apierrors.IsAlreadyExists(err) {
			return fmt.Errorf("create IPPool %s: %w", p.Name, err)
		}
		if err == nil {
			f.log.Info("default pool created", "pool", p.Name, "cidr", p.Spec.CIDR)
		}
		names = append(names, p.Name)
	}
	return f.recordDecision(ctx, info, "created: "+strings.Join(names, ", "))
}

// information returns the ClusterInformation, and creates it if it is missing.
func (f *poolCreator) information(ctx context.Context) (*v3.ClusterInformation, error) {
	info, err := f.infoClient.Get(ctx, clusterInformation, metav1.GetOptions{})
	if err == nil {
		return info, nil
	}
	if !apierrors.IsNotFound(err) {
		return nil, fmt.Errorf("read ClusterInformation %s: %w", clusterInformation, err)
	}
	ready := true
	info, err = f.infoClient.Create(ctx, &v3.ClusterInformation{
		TypeMeta:   metav1.TypeMeta{APIVersion: v3.SchemeGroupVersion.String(), Kind: v3.KindClusterInformation},
		ObjectMeta: metav1.ObjectMeta{Name: clusterInformation},
		Spec:       v3.ClusterInformationSpec{ClusterGUID: newGUID(), ClusterType: "k8s,bgp,kdd,causeway", DatastoreReady: &ready},
	}, metav1.CreateOptions{})
	if err != nil {
		return nil, fmt.Errorf("create ClusterInformation %s: %w", clusterInformation, err)
	}
	return info, nil
}

// newGUID returns 128 random bits in hex, Calico's format for clusterGUID.
func newGUID() string {
	var b [16]byte
	rand.Read(b[:]) // never fails
	return hex.EncodeToString(b[:])
}

func (f *poolCreator) recordDecision(ctx context.Context, info *v3.ClusterInformation, what string) error {
	patch, err := json.Marshal(map[string]any{"metadata": map[string]any{"uid": info.UID, "annotations": map[string]string{decidedAnnotation: what}}})
	if err != nil {
		return err
	}
	if _, err := f.infoClient.MergePatch(ctx, info.Name, patch); err != nil {
		return fmt.Errorf("write ClusterInformation %s: %w", info.Name, err)
	}
	f.log.Info("initial pools recorded", "pools", what)
	return nil
}

// readNetworks reads the cluster's pod CIDRs, Service CIDRs and Node addresses.
func (f *poolCreator) readNetworks(ctx context.Context) (clusterNetworks, error) {
	settings, err := readRangeSettings(ctx, f.core)
	if err != nil {
		return clusterNetworks{}, err
	}
	e := clusterNetworks{pods: settings.pods}
	if e.services, err = serviceCIDRs(ctx, f.core); err != nil {
		return e, err
	}
	for _, n := range controller.Objects[*corev1.Node](f.nodes) {
		e.node(n)
	}
	slices.SortFunc(e.nodes, func(x, y nodeAddress) int { return x.addr.Compare(y.addr) })
	slices.SortFunc(e.podCIDRs, func(x, y netip.Prefix) int { return x.Addr().Compare(y.Addr()) })
	return e, nil
}

func (e *clusterNetworks) node(n *corev1.Node) {
	for _, a := range n.Status.Addresses {
		if ip, err := netip.ParseAddr(a.Address); err == nil { // skip host names
			e.nodes = append(e.nodes, nodeAddress{ip.Unmap(), n.Name})
		}
	}
	for _, c := range n.Spec.PodCIDRs {
		if p, err := netip.ParsePrefix(c); err == nil {
			e.podCIDRs = append(e.podCIDRs, p.Masked())
		}
	}
}
