package fleet

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
)

const noAgentPod = "the node has no agent pod"

// absence is the evidence for why nodes have no agent pod. A field is empty if its request failed, so that a missing
// right only shortens the message.
type absence struct {
	namespaceHint string // set if the agents may be in another namespace
	daemonSet     *appsv1.DaemonSet
	failedCreate  string            // why the DaemonSet's controller cannot create pods
	unschedulable map[string]string // the scheduler's message, by node
}

// readAbsence collects the evidence. hasAgents is whether the namespace is known to have an agent pod.
func (f *Fleet) readAbsence(ctx context.Context, namespace string, hasAgents bool) *absence {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	a := &absence{}
	sets, err := f.clients.Core.AppsV1().DaemonSets(namespace).List(ctx, metav1.ListOptions{FieldSelector: "metadata.name=" + agentName})
	switch {
	case err == nil && len(sets.Items) == 1:
		a.daemonSet = &sets.Items[0]
		a.failedCreate = f.failedCreate(ctx, a.daemonSet)
		a.unschedulable = f.unschedulable(ctx, namespace)
	case !hasAgents:
		a.namespaceHint = namespaceHint(namespace, f.installedNamespace(ctx))
	}
	return a
}

// namespaceHint returns the advice for a namespace without agents. installed is the result of installedNamespace.
func namespaceHint(searched, installed string) string {
	switch installed {
	case searched:
		return fmt.Sprintf(" in namespace %s; check the DaemonSet %s there", searched, agentName)
	case "":
		return fmt.Sprintf(" in namespace %s; if Causeway is installed in another one, set --agent-namespace", searched)
	}
	return fmt.Sprintf(" in namespace %s; Causeway is installed in %s, so set --agent-namespace=%[2]s", searched, installed)
}

// describe returns why a node has no agent pod. Nodes with the same cause get the same text.
func (a *absence) describe(node *metav1.ObjectMeta) string {
	if a.daemonSet == nil {
		return noAgentPod + a.namespaceHint
	}
	name := "DaemonSet " + a.daemonSet.Namespace + "/" + a.daemonSet.Name
	selector := labels.SelectorFromSet(a.daemonSet.Spec.Template.Spec.NodeSelector)
	switch {
	case !selector.Matches(labels.Set(node.Labels)):
		return fmt.Sprintf("%s: %s selects only nodes with %s", noAgentPod, name, selector)
	case a.unschedulable[node.Name] != "":
		return fmt.Sprintf("%s: its pod cannot be scheduled: %s", noAgentPod, a.unschedulable[node.Name])
	case a.failedCreate != "":
		return fmt.Sprintf("%s: %s cannot create it: %s", noAgentPod, name, a.failedCreate)
	}
	return noAgentPod
}

// failedCreatePrefix matches the start of a FailedCreate message, which has a random pod name.
var failedCreatePrefix = regexp.MustCompile(`^(\(combined from similar events\): )?Error creating: (pods "[^"]*" is forbidden: )?`)

// failedCreate returns the cause in the DaemonSet's latest FailedCreate event. Events outlast their cause by an hour, so
// it returns "" if the DaemonSet lacks no pod.
func (f *Fleet) failedCreate(ctx context.Context, set *appsv1.DaemonSet) string {
	if set.Status.DesiredNumberScheduled > 0 && set.Status.CurrentNumberScheduled >= set.Status.DesiredNumberScheduled {
		return ""
	}
	events, err := f.CoreV1().Events(set.Namespace).List(ctx, metav1.ListOptions{FieldSelector: "reason=FailedCreate,involvedObject.uid=" + string(set.UID)})
	if err != nil || len(events.Items) == 0 {
		return ""
	}
	latest := slices.MaxFunc(events.Items, func(a, b corev1.Event) int { return a.LastTimestamp.Compare(b.LastTimestamp.Time) })
	return oneLine(failedCreatePrefix.ReplaceAllString(latest.Message, ""))
}

// unschedulable returns the scheduler's messages for the agent pods that are bound to no node, by their intended node.
func (f *Fleet) unschedulable(ctx context.Context, namespace string) map[string]string {
	pods, err := f.CoreV1().Pods(namespace).List(ctx, metav1.ListOptions{LabelSelector: agentLabels, FieldSelector: "spec.nodeName="})
	if err != nil {
		return nil
	}
	out := map[string]string{}
	for i := range pods.Items {
		if c := podCondition(&pods.Items[i], corev1.PodScheduled); c.Status == corev1.ConditionFalse {
			out[intendedNode(&pods.Items[i])] = oneLine(c.Message)
		}
	}
	return out
}

// intendedNode returns the node that the DaemonSet's controller has put into a pod's node affinity, or "".
func intendedNode(p *corev1.Pod) string {
	a := p.Spec.Affinity
	if a == nil || a.NodeAffinity == nil || a.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution == nil {
		return ""
	}
	for _, term := range a.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution.NodeSelectorTerms {
		for _, field := range term.MatchFields {
			if field.Key == metav1.ObjectNameField && len(field.Values) == 1 {
				return field.Values[0]
			}
		}
	}
	return ""
}

// podCondition returns a condition of a pod, or the zero value.
func podCondition(p *corev1.Pod, kind corev1.PodConditionType) corev1.PodCondition {
	for _, c := range p.Status.Conditions {
		if c.Type == kind {
			return c
		}
	}
	return corev1.PodCondition{}
}

// oneLine replaces white space and control characters by single spaces, so that a message fits a table's cell.
func oneLine(text string) string {
	return strings.Join(strings.FieldsFunc(text, func(r rune) bool { return unicode.IsSpace(r) || unicode.IsControl(r) }), " ")
}
