package check

import (
	"context"
	"fmt"
	"strings"

	authorizationv1 "k8s.io/api/authorization/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

const rightsRemedy = "Use a kubeconfig with the role cluster-admin."

// checkRights queries the user's rights for the writes of start, node and finish, so that none of them fails halfway.
// The API server does not store a SelfSubjectAccessReview.
func (c *checker) checkRights(ctx context.Context) error {
	type right struct{ verbs, resource, namespace string }
	rights := []right{
		{"patch", "nodes", ""},
		{"create patch delete", "configmaps", c.namespace},
		{"create patch", "serviceaccounts", c.namespace},
		{"create patch", "daemonsets.apps", c.namespace},
		{"create patch", "deployments.apps", c.namespace},
		{"patch delete", "daemonsets.apps", c.Calico.Namespace},
		{"create escalate bind", "clusterroles.rbac.authorization.k8s.io", ""},
		{"create", "clusterrolebindings.rbac.authorization.k8s.io", ""},
		{"create", "validatingadmissionpolicies.admissionregistration.k8s.io", ""},
		{"create delete", "customresourcedefinitions.apiextensions.k8s.io", ""},
		{"delete", "apiservices.apiregistration.k8s.io", ""},
		{"create", "ipamblocks.projectcalico.org", ""},
	}
	if c.Calico.Installer.HasOperator() {
		rights = append(rights, right{"patch delete", "installations.operator.tigera.io", ""})
	}
	for _, r := range rights {
		resource := schema.ParseGroupResource(r.resource)
		for verb := range strings.FieldsSeq(r.verbs) {
			review := &authorizationv1.SelfSubjectAccessReview{Spec: authorizationv1.SelfSubjectAccessReviewSpec{
				ResourceAttributes: &authorizationv1.ResourceAttributes{Verb: verb, Group: resource.Group, Resource: resource.Resource, Namespace: r.namespace},
			}}
			review, err := c.client.Core.AuthorizationV1().SelfSubjectAccessReviews().Create(ctx, review, metav1.CreateOptions{})
			if err != nil {
				return fmt.Errorf("query your rights: %w", err)
			}
			if !review.Status.Allowed {
				c.block("You lack rights that the takeover needs.", rightsRemedy, strings.TrimSuffix(verb+" "+r.resource+" in "+r.namespace, " in "))
			}
		}
	}
	return nil
}
