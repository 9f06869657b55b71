package uninstall

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	authorizationv1 "k8s.io/api/authorization/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi/admin"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi/builtin"
	"github.com/causeway-net/causeway/internal/text/plural"
)

// Plan lists what is left of Causeway in a cluster.
type Plan struct {
	cfg     Config
	server  string
	client  *admin.Client
	core    *builtin.Client
	retrier admin.Retrier

	namespace string
	progress  progress
	resumed   bool
	objects   []object          // of the installation
	values    map[string]any    // of the Helm release
	crds      []crd             // only Causeway's
	calico    map[string]bool   // nodes that run Calico
	shared    bool              // Calico serves or uses projectcalico.org
	skipped   map[string]string // node that cannot be cleaned → reason
	pods      []corev1.Pod
	services  []corev1.Service
	notes     []string
	denied    []string // missing permissions

	foreignCRDs []string // of projectcalico.org, but not Causeway's
}

// Inspect reads the cluster and changes nothing. It does not retry, so that a wrong kubeconfig fails at once.
func Inspect(ctx context.Context, api *rest.Config, cfg Config) (*Plan, error) {
	client, err := admin.NewClient(api)
	if err != nil {
		return nil, err
	}
	p := &Plan{
		cfg: cfg, server: api.Host, client: client, core: client.Core, skipped: map[string]string{},
		retrier: admin.Retrier{Out: cfg.Out, Poll: cfg.Poll, Quiet: 15 * time.Second},
	}
	for _, find := range []func(context.Context) error{
		p.findInstallation, p.refuseTakeover, p.refuseHostAddress, p.findObjects, p.findHelmRelease, p.findCalico, p.findCRDs, p.findUsers, p.findWebhooks, p.findDenied,
	} {
		if err := find(ctx); err != nil {
			return nil, fmt.Errorf("inspect the cluster: %w", err)
		}
	}
	return p, nil
}

// findUsers finds the pods and Services that have an address of Causeway.
func (p *Plan) findUsers(ctx context.Context) error {
	nodes, err := p.availableNodes(ctx)
	if err != nil {
		return err
	}
	if p.pods, err = p.networkedPods(ctx, nodes, true); err != nil {
		return err
	}
	p.services, _, err = p.addressedServices(ctx)
	return err
}

// findWebhooks adds a note for admission webhooks that reject the uninstall's requests once their pods are gone.
func (p *Plan) findWebhooks(ctx context.Context) error {
	if len(p.pods) == 0 {
		return nil
	}
	var names []string
	add := func(name string, client admissionv1.WebhookClientConfig, policy *admissionv1.FailurePolicyType, rules []admissionv1.RuleWithOperations) {
		used := func(group string) bool {
			return slices.Contains([]string{"*", "", "apps", "batch", rbacGroup, crdResource.Group, v3.SchemeGroupVersion.Group}, group)
		}
		if client.Service != nil && (policy == nil || *policy == admissionv1.Fail) && !slices.Contains(names, name) &&
			slices.ContainsFunc(rules, func(r admissionv1.RuleWithOperations) bool { return slices.ContainsFunc(r.APIGroups, used) }) {
			names = append(names, name)
		}
	}
	validating, err := p.core.AdmissionregistrationV1().ValidatingWebhookConfigurations().List(ctx, metav1.ListOptions{})
	if err != nil {
		return err
	}
	for _, c := range validating.Items {
		for _, w := range c.Webhooks {
			add(c.Name, w.ClientConfig, w.FailurePolicy, w.Rules)
		}
	}
	mutating, err := p.core.AdmissionregistrationV1().MutatingWebhookConfigurations().List(ctx, metav1.ListOptions{})
	if err != nil {
		return err
	}
	for _, c := range mutating.Items {
		for _, w := range c.Webhooks {
			add(c.Name, w.ClientConfig, w.FailurePolicy, w.Rules)
		}
	}
	if len(names) > 0 {
		p.notef("These webhook configurations can block the uninstall once their pods are gone; remove them first: %s.", abbreviate(names))
	}
	return nil
}

// findDenied checks the permissions of the main steps, so that no pod is deleted by a user who cannot finish.
func (p *Plan) findDenied(ctx context.Context) error {
	for _, a := range []authorizationv1.ResourceAttributes{
		{Verb: "patch", Resource: "nodes"},
		{Verb: "delete", Resource: "pods"},
		{Verb: "update", Resource: "services", Subresource: "status"},
		{Verb: "create", Group: "batch", Resource: "jobs", Namespace: p.namespace},
		{Verb: "delete", Group: "apps", Resource: "daemonsets", Namespace: p.namespace},
		{Verb: "delete", Group: rbacGroup, Resource: "clusterroles"},
		{Verb: "delete", Group: admissionv1.GroupName, Resource: "validatingadmissionpolicies"},
		{Verb: "delete", Group: crdResource.Group, Resource: crdResource.Resource},
	} {
		review, err := p.core.AuthorizationV1().SelfSubjectAccessReviews().Create(ctx,
			&authorizationv1.SelfSubjectAccessReview{Spec: authorizationv1.SelfSubjectAccessReviewSpec{ResourceAttributes: &a}}, metav1.CreateOptions{})
		if err != nil {
			return err
		}
		if !review.Status.Allowed {
			p.denied = append(p.denied, a.Verb+" "+a.Resource)
		}
	}
	return nil
}

func (p *Plan) notef(format string, args ...any) {
	p.notes = append(p.notes, fmt.Sprintf(format, args...))
}

// Empty reports whether nothing of Causeway is left.
func (p *Plan) Empty() bool { return !p.resumed && len(p.objects)+len(p.crds) == 0 }

// Refusal returns why the plan cannot run, or nil.
func (p *Plan) Refusal() error {
	var errs []error
	if len(p.denied) > 0 {
		errs = append(errs, fmt.Errorf("you lack the permission to %s; run the command as a cluster administrator", strings.Join(p.denied, ", ")))
	}
	if len(p.pods) > 0 && !p.cfg.DeletePods {
		errs = append(errs, fmt.Errorf("%s Causeway's network and would stay in Terminating without it; add --delete-pods",
			plural.Count(len(p.pods), "pod uses", "pods use")))
	}
	return errors.Join(errs...)
}

// Print writes the steps in the order of Run.
func (p *Plan) Print(w io.Writer) {
	fmt.Fprintf(w, "Uninstall Causeway from %s, namespace %s:\n", p.server, p.namespace)
	line := func(names []string, verb, one, many string) {
		if len(names) > 0 {
			fmt.Fprintf(w, "  %s %s: %s\n", verb, plural.Count(len(names), one, many), abbreviate(names))
		}
	}
	var pods, bare, services, nodes []string
	for i := range p.pods {
		pods = append(pods, key(&p.pods[i]))
		if metav1.GetControllerOf(&p.pods[i]) == nil {
			bare = append(bare, key(&p.pods[i]))
		}
	}
	for i := range p.services {
		services = append(services, key(&p.services[i]))
	}
	for _, name := range p.progress.Nodes {
		if p.skipped[name] == "" {
			nodes = append(nodes, name)
		}
	}
	objects := func(kinds []kind) {
		for _, k := range kinds {
			var names []string
			for _, o := range p.objects {
				if o.kind.resource == k.resource {
					names = append(names, key(o))
				}
			}
			if len(names) > 0 {
				fmt.Fprintf(w, "  delete %s: %s\n", k.resource.Resource, abbreviate(names))
			}
		}
	}
	fmt.Fprintf(w, "  save all objects in the directory %s\n", p.cfg.BackupDir)
	if len(nodes) > 0 {
		fmt.Fprintf(w, "  keep new pods off the nodes until they are clean, with the taint %s and disabled IPPools\n", taintKey)
	}
	line(pods, "delete", "pod, regardless of disruption budgets", "pods, regardless of disruption budgets")
	objects(workloadKinds)
	line(services, "clear the address of", "Service", "Services")
	line(nodes, "clean", "node", "nodes")
	objects(admissionKinds)
	if len(p.crds) > 0 {
		count := 0
		for _, c := range p.crds {
			count += len(c.items)
		}
		fmt.Fprintf(w, "  delete %s with %s\n", plural.Count(len(p.crds), "CRD", "CRDs"), plural.Count(count, "object", "objects"))
	}
	objects(otherKinds)
	for _, name := range slices.Sorted(maps.Keys(p.skipped)) {
		fmt.Fprintf(w, "Node %s is skipped: %s.\n", name, p.skipped[name])
	}
	if len(bare) > 0 {
		fmt.Fprintf(w, "No controller recreates these pods: %s.\n", abbreviate(bare))
	}
	for _, note := range p.notes {
		fmt.Fprintln(w, note)
	}
}

// key returns namespace/name, or the name of an object without a namespace.
func key(o metav1.Object) string {
	return strings.TrimPrefix(o.GetNamespace()+"/"+o.GetName(), "/")
}
