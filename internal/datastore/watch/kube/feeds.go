package kube

import (
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/datastore/blockroutes"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/datastore/nodeshard"
	"github.com/causeway-net/causeway/internal/datastore/owner"
	"github.com/causeway-net/causeway/internal/datastore/watch"
)

const (
	// nodeAnnotations is the prefix of those of a Node that are read, beside watch.AnnotationDrain.
	nodeAnnotations = "projectcalico.org/"
	// podAnnotations is the prefix of those of pods and namespaces that are read.
	podAnnotations = "cni.projectcalico.org/"
	// annotationStatic holds, in the mirror of a static pod, what the runtime is given as
	// the pod's UID (kubernetes pkg/kubelet/types, ConfigHashAnnotationKey).
	annotationStatic = "kubernetes.io/config.hash"
)

// BorrowerLabel is the label of the IPAMBlocks of other nodes in which node holds
// addresses, or waits for one.
func BorrowerLabel(node string) string { return blockroutes.BorrowerLabel(node) }

// ownBlocks narrows to the blocks of a node; the field is one of the CRD's
// selectableFields.
func ownBlocks(node string) func(*metav1.ListOptions) {
	return byField("spec.affinity", "host:"+node)
}

func borrowedBlocks(node string) func(*metav1.ListOptions) {
	return func(o *metav1.ListOptions) { o.LabelSelector = BorrowerLabel(node) }
}

// ownPods narrows to the pods of a node that may still need a network.
func ownPods(node string) func(*metav1.ListOptions) {
	selector := fields.AndSelectors(
		fields.OneTermEqualSelector("spec.nodeName", node),
		fields.OneTermNotEqualSelector("status.phase", string(corev1.PodSucceeded)),
		fields.OneTermNotEqualSelector("status.phase", string(corev1.PodFailed)),
	).String()
	return func(o *metav1.ListOptions) { o.FieldSelector = selector }
}

func byField(field, value string) func(*metav1.ListOptions) {
	selector := fields.OneTermEqualSelector(field, value).String()
	return func(o *metav1.ListOptions) { o.FieldSelector = selector }
}

// addFeeds makes the feeds that every agent has.
func (s *Source) addFeeds() {
	core := s.cfg.Clients.Core.CoreV1()
	add := func(f *feed) *feed {
		f.s, f.lastWait, f.tried = s, lastWait, make(chan struct{})
		if f.onChange == nil {
			f.onChange = s.changed
		}
		s.feeds = append(s.feeds, f)
		return f
	}
	self := add(&feed{
		name: "this node", resource: "nodes", needed: true,
		source: kubeapi.Typed(core.Nodes(), byField("metadata.name", s.cfg.Node)), sample: &corev1.Node{},
		contents: entries(watch.KindNode, s.opt),
	})
	if s.cfg.OwnNode != nil {
		self.observer = func(obj any) {
			n, _ := obj.(*corev1.Node)
			s.cfg.OwnNode(n)
		}
	}
	calico := func(kind, resource, part string, make func() metav1.Object, narrow func(*metav1.ListOptions)) *feed {
		resource, plural := resource+"."+v3.GroupName, resource
		return add(&feed{
			name: resource + part, resource: resource, needed: true,
			source: items(s.cfg.Clients.V3, plural, make, narrow), sample: &item{},
			contents: entries(kind, s.opt),
		})
	}
	own := func(kind, resource, part string, make func() metav1.Object, narrow func(*metav1.ListOptions)) *table[entry] {
		return calico(kind, resource, part, make, narrow).contents.(*table[entry])
	}
	own(v3.KindIPPool, "ippools", "", func() metav1.Object { return &v3.IPPool{} }, nil)
	own(v3.KindBGPConfiguration, "bgpconfigurations", "", func() metav1.Object { return &v3.BGPConfiguration{} }, nil)
	own(v3.KindBGPPeer, "bgppeers", "", func() metav1.Object { return &v3.BGPPeer{} }, nil)
	// Its CRD is younger than the others: an upgrade may bring it after the agent. Until it is read
	// sessions have the usual timers, which can change while they are up.
	bfd := calico(v3.KindBFDConfiguration, "bfdconfigurations", "", func() metav1.Object { return &v3.BFDConfiguration{} }, nil)
	bfd.needed, bfd.lastWait = false, lastIgnoredWait
	own(v3.KindBGPFilter, "bgpfilters", "", func() metav1.Object { return &v3.BGPFilter{} }, nil)
	own(v3.KindFelixConfiguration, "felixconfigurations", "", func() metav1.Object { return &v3.FelixConfiguration{} }, nil)
	own(v3.KindIPAMConfiguration, "ipamconfigurations", "", func() metav1.Object { return &v3.IPAMConfiguration{} }, nil)
	own(v3.KindIPReservation, "ipreservations", "", func() metav1.Object { return &v3.IPReservation{} }, nil)
	block := func() metav1.Object { return &v3.IPAMBlock{} }
	s.ownBlocks = own(v3.KindIPAMBlock, "ipamblocks", " of this node", block, ownBlocks(s.cfg.Node))
	s.borrowed = own(v3.KindIPAMBlock, "ipamblocks", " borrowed from", block, borrowedBlocks(s.cfg.Node))

	s.pods, s.namespaces = newTable(readPod), newTable(readNamespace)
	if s.opt.Policy {
		s.pods = newTable(readPodForPolicy)
	}
	s.podFeed = add(&feed{
		name: "pods of this node", resource: "pods",
		source: kubeapi.Typed(core.Pods(metav1.NamespaceAll), ownPods(s.cfg.Node)), sample: &corev1.Pod{}, strip: stripPod,
		contents: s.pods, onChange: s.localPodsChanged,
	})
	s.nsFeed = add(&feed{
		name: "namespaces", resource: "namespaces",
		source: kubeapi.Typed(core.Namespaces(), nil), sample: &corev1.Namespace{}, strip: stripNamespace,
		contents: s.namespaces, onChange: s.wakeWaiting,
	})
}

// secretFeed makes the feed of one Secret, narrowed by its name, so that the agent can be
// allowed to read it and no other.
func (s *Source) secretFeed(name string) *feed {
	return &feed{
		s: s, lastWait: lastWait, tried: make(chan struct{}), onChange: s.changed,
		name: "secret " + s.cfg.SecretNamespace + "/" + name, resource: "secrets", needed: true,
		source: kubeapi.Typed(s.cfg.Clients.Core.CoreV1().Secrets(s.cfg.SecretNamespace), byField("metadata.name", name)),
		sample: &corev1.Secret{}, strip: stripSecret, contents: entries(watch.KindSecret, s.opt),
	}
}

// bare is the metadata that is used of an object.
func bare(o *metav1.ObjectMeta) metav1.ObjectMeta {
	return metav1.ObjectMeta{Name: o.Name, Namespace: o.Namespace, UID: o.UID, ResourceVersion: o.ResourceVersion, CreationTimestamp: o.CreationTimestamp}
}

func stripNode(obj any) (any, error) {
	n, ok := obj.(*corev1.Node)
	if !ok {
		return obj, nil
	}
	return &corev1.Node{ObjectMeta: bareNode(&n.ObjectMeta), Spec: corev1.NodeSpec{PodCIDRs: n.Spec.PodCIDRs}, Status: corev1.NodeStatus{Addresses: n.Status.Addresses}}, nil
}

func stripOtherNode(obj any) (any, error) {
	m, ok := obj.(*metav1.PartialObjectMetadata)
	if !ok {
		return obj, nil
	}
	return &metav1.PartialObjectMetadata{ObjectMeta: bareNode(&m.ObjectMeta)}, nil
}

// bareNode is the metadata that is used of a Node.
func bareNode(n *metav1.ObjectMeta) metav1.ObjectMeta {
	out := bare(n)
	out.Labels = n.Labels
	for k, v := range n.Annotations {
		if strings.HasPrefix(k, nodeAnnotations) || nodeshard.Copies(k) {
			if out.Annotations == nil {
				out.Annotations = map[string]string{}
			}
			out.Annotations[k] = v
		}
	}
	return out
}

func stripPod(obj any) (any, error) {
	p, ok := obj.(*corev1.Pod)
	if !ok {
		return obj, nil
	}
	out := &corev1.Pod{ObjectMeta: bare(&p.ObjectMeta)}
	out.Annotations = pick(p.Annotations)
	if hash := p.Annotations[annotationStatic]; hash != "" {
		if out.Annotations == nil {
			out.Annotations = map[string]string{}
		}
		out.Annotations[annotationStatic] = hash
	}
	owner.KeepClaim(&out.ObjectMeta, p)
	return out, nil
}

func stripNamespace(obj any) (any, error) {
	n, ok := obj.(*corev1.Namespace)
	if !ok {
		return obj, nil
	}
	out := &corev1.Namespace{ObjectMeta: bare(&n.ObjectMeta)}
	out.Labels, out.Annotations = n.Labels, pick(n.Annotations)
	keepEgressAnnotations(&out.ObjectMeta, n.Annotations)
	return out, nil
}

func stripSecret(obj any) (any, error) {
	x, ok := obj.(*corev1.Secret)
	if !ok {
		return obj, nil
	}
	return &corev1.Secret{ObjectMeta: bare(&x.ObjectMeta), Data: x.Data}, nil
}

// pick returns the annotations of CNI, or nil when there are none.
func pick(annotations map[string]string) map[string]string {
	var out map[string]string
	for k, v := range annotations {
		if strings.HasPrefix(k, podAnnotations) {
			if out == nil {
				out = map[string]string{}
			}
			out[k] = v
		}
	}
	return out
}
