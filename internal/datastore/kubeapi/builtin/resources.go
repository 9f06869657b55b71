package builtin

import (
	admissionv1 "k8s.io/api/admissionregistration/v1"
	appsv1 "k8s.io/api/apps/v1"
	authorizationv1 "k8s.io/api/authorization/v1"
	batchv1 "k8s.io/api/batch/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	eventsv1 "k8s.io/api/events/v1"
	networkingv1 "k8s.io/api/networking/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/client-go/gentype"
)

// The clients of the API groups.
type (
	CoreV1                  struct{ group }
	AppsV1                  struct{ group }
	AdmissionregistrationV1 struct{ group }
	BatchV1                 struct{ group }
	CoordinationV1          struct{ group }
	DiscoveryV1             struct{ group }
	EventsV1                struct{ group }
	NetworkingV1            struct{ group }
	RbacV1                  struct{ group }
	AuthorizationV1         struct{ group }
)

func (c *Client) CoreV1() CoreV1 { return CoreV1{c.groups[corev1.SchemeGroupVersion]} }
func (c *Client) AppsV1() AppsV1 { return AppsV1{c.groups[appsv1.SchemeGroupVersion]} }
func (c *Client) AdmissionregistrationV1() AdmissionregistrationV1 {
	return AdmissionregistrationV1{c.groups[admissionv1.SchemeGroupVersion]}
}
func (c *Client) BatchV1() BatchV1 { return BatchV1{c.groups[batchv1.SchemeGroupVersion]} }
func (c *Client) CoordinationV1() CoordinationV1 {
	return CoordinationV1{c.groups[coordinationv1.SchemeGroupVersion]}
}
func (c *Client) DiscoveryV1() DiscoveryV1 {
	return DiscoveryV1{c.groups[discoveryv1.SchemeGroupVersion]}
}
func (c *Client) EventsV1() EventsV1 { return EventsV1{c.groups[eventsv1.SchemeGroupVersion]} }
func (c *Client) NetworkingV1() NetworkingV1 {
	return NetworkingV1{c.groups[networkingv1.SchemeGroupVersion]}
}
func (c *Client) RbacV1() RbacV1 { return RbacV1{c.groups[rbacv1.SchemeGroupVersion]} }
func (c *Client) AuthorizationV1() AuthorizationV1 {
	return AuthorizationV1{c.groups[authorizationv1.SchemeGroupVersion]}
}

func (g CoreV1) ConfigMaps(namespace string) *gentype.ClientWithList[*corev1.ConfigMap, *corev1.ConfigMapList] {
	return typed[corev1.ConfigMap, corev1.ConfigMapList](g.group, "configmaps", namespace)
}

func (g CoreV1) Events(namespace string) *gentype.ClientWithList[*corev1.Event, *corev1.EventList] {
	return typed[corev1.Event, corev1.EventList](g.group, "events", namespace)
}

func (g CoreV1) Namespaces() *gentype.ClientWithList[*corev1.Namespace, *corev1.NamespaceList] {
	return typed[corev1.Namespace, corev1.NamespaceList](g.group, "namespaces", "")
}

func (g CoreV1) Nodes() *gentype.ClientWithList[*corev1.Node, *corev1.NodeList] {
	return typed[corev1.Node, corev1.NodeList](g.group, "nodes", "")
}

func (g CoreV1) Pods(namespace string) *gentype.ClientWithList[*corev1.Pod, *corev1.PodList] {
	return typed[corev1.Pod, corev1.PodList](g.group, "pods", namespace)
}

func (g CoreV1) Secrets(namespace string) *gentype.ClientWithList[*corev1.Secret, *corev1.SecretList] {
	return typed[corev1.Secret, corev1.SecretList](g.group, "secrets", namespace)
}

func (g CoreV1) ServiceAccounts(namespace string) *gentype.ClientWithList[*corev1.ServiceAccount, *corev1.ServiceAccountList] {
	return typed[corev1.ServiceAccount, corev1.ServiceAccountList](g.group, "serviceaccounts", namespace)
}

func (g CoreV1) Services(namespace string) *gentype.ClientWithList[*corev1.Service, *corev1.ServiceList] {
	return typed[corev1.Service, corev1.ServiceList](g.group, "services", namespace)
}

func (g AppsV1) DaemonSets(namespace string) *gentype.ClientWithList[*appsv1.DaemonSet, *appsv1.DaemonSetList] {
	return typed[appsv1.DaemonSet, appsv1.DaemonSetList](g.group, "daemonsets", namespace)
}

func (g AppsV1) Deployments(namespace string) *gentype.ClientWithList[*appsv1.Deployment, *appsv1.DeploymentList] {
	return typed[appsv1.Deployment, appsv1.DeploymentList](g.group, "deployments", namespace)
}

func (g AppsV1) StatefulSets(namespace string) *gentype.ClientWithList[*appsv1.StatefulSet, *appsv1.StatefulSetList] {
	return typed[appsv1.StatefulSet, appsv1.StatefulSetList](g.group, "statefulsets", namespace)
}

func (g AdmissionregistrationV1) MutatingWebhookConfigurations() *gentype.ClientWithList[*admissionv1.MutatingWebhookConfiguration, *admissionv1.MutatingWebhookConfigurationList] {
	return typed[admissionv1.MutatingWebhookConfiguration, admissionv1.MutatingWebhookConfigurationList](g.group, "mutatingwebhookconfigurations", "")
}

func (g AdmissionregistrationV1) ValidatingAdmissionPolicyBindings() *gentype.ClientWithList[*admissionv1.ValidatingAdmissionPolicyBinding, *admissionv1.ValidatingAdmissionPolicyBindingList] {
	return typed[admissionv1.ValidatingAdmissionPolicyBinding, admissionv1.ValidatingAdmissionPolicyBindingList](g.group, "validatingadmissionpolicybindings", "")
}

func (g AdmissionregistrationV1) ValidatingWebhookConfigurations() *gentype.ClientWithList[*admissionv1.ValidatingWebhookConfiguration, *admissionv1.ValidatingWebhookConfigurationList] {
	return typed[admissionv1.ValidatingWebhookConfiguration, admissionv1.ValidatingWebhookConfigurationList](g.group, "validatingwebhookconfigurations", "")
}

func (g BatchV1) Jobs(namespace string) *gentype.ClientWithList[*batchv1.Job, *batchv1.JobList] {
	return typed[batchv1.Job, batchv1.JobList](g.group, "jobs", namespace)
}

func (g CoordinationV1) Leases(namespace string) *gentype.ClientWithList[*coordinationv1.Lease, *coordinationv1.LeaseList] {
	return typed[coordinationv1.Lease, coordinationv1.LeaseList](g.group, "leases", namespace)
}

func (g DiscoveryV1) EndpointSlices(namespace string) *gentype.ClientWithList[*discoveryv1.EndpointSlice, *discoveryv1.EndpointSliceList] {
	return typed[discoveryv1.EndpointSlice, discoveryv1.EndpointSliceList](g.group, "endpointslices", namespace)
}

func (g EventsV1) Events(namespace string) *gentype.ClientWithList[*eventsv1.Event, *eventsv1.EventList] {
	return typed[eventsv1.Event, eventsv1.EventList](g.group, "events", namespace)
}

func (g NetworkingV1) NetworkPolicies(namespace string) *gentype.ClientWithList[*networkingv1.NetworkPolicy, *networkingv1.NetworkPolicyList] {
	return typed[networkingv1.NetworkPolicy, networkingv1.NetworkPolicyList](g.group, "networkpolicies", namespace)
}

func (g NetworkingV1) ServiceCIDRs() *gentype.ClientWithList[*networkingv1.ServiceCIDR, *networkingv1.ServiceCIDRList] {
	return typed[networkingv1.ServiceCIDR, networkingv1.ServiceCIDRList](g.group, "servicecidrs", "")
}

func (g RbacV1) ClusterRoleBindings() *gentype.ClientWithList[*rbacv1.ClusterRoleBinding, *rbacv1.ClusterRoleBindingList] {
	return typed[rbacv1.ClusterRoleBinding, rbacv1.ClusterRoleBindingList](g.group, "clusterrolebindings", "")
}

func (g RbacV1) ClusterRoles() *gentype.ClientWithList[*rbacv1.ClusterRole, *rbacv1.ClusterRoleList] {
	return typed[rbacv1.ClusterRole, rbacv1.ClusterRoleList](g.group, "clusterroles", "")
}

func (g RbacV1) RoleBindings(namespace string) *gentype.ClientWithList[*rbacv1.RoleBinding, *rbacv1.RoleBindingList] {
	return typed[rbacv1.RoleBinding, rbacv1.RoleBindingList](g.group, "rolebindings", namespace)
}

func (g RbacV1) Roles(namespace string) *gentype.ClientWithList[*rbacv1.Role, *rbacv1.RoleList] {
	return typed[rbacv1.Role, rbacv1.RoleList](g.group, "roles", namespace)
}

func (g AuthorizationV1) SelfSubjectAccessReviews() *gentype.Client[*authorizationv1.SelfSubjectAccessReview] {
	newObject := func() *authorizationv1.SelfSubjectAccessReview { return new(authorizationv1.SelfSubjectAccessReview) }
	return gentype.NewClient("selfsubjectaccessreviews", g.client, g.parameters, "", newObject)
}
