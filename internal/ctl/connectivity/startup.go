package connectivity

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// awaitPods returns the pods that run, with their addresses, and reports the others. It does not wait for a pod whose
// error has lasted for Settle.
func (t *test) awaitPods(ctx context.Context, namespace string, pods []*pod) ([]*pod, error) {
	api, started := t.fleet.CoreV1(), time.Now()
	failing := map[*pod]time.Time{} // when a pod's first error was seen
	for {
		list, err := api.Pods(namespace).List(ctx, metav1.ListOptions{})
		if err != nil {
			return nil, withRightsHint(fmt.Errorf("list the test's pods: %w", err))
		}
		events, err := api.Events(namespace).List(ctx, metav1.ListOptions{FieldSelector: "type=" + corev1.EventTypeWarning})
		if err != nil {
			return nil, withRightsHint(fmt.Errorf("list the test's events: %w", err))
		}
		states, eventsOf := map[string]corev1.PodStatus{}, map[string][]corev1.Event{}
		for i := range list.Items {
			states[list.Items[i].Name] = list.Items[i].Status
		}
		for _, e := range events.Items {
			if e.Reason != "MissingClusterDNS" && e.Reason != "DNSConfigForming" { // these do not stop a pod
				eventsOf[e.InvolvedObject.Name] = append(eventsOf[e.InvolvedObject.Name], e)
			}
		}
		waiting := false
		for _, p := range pods {
			st := states[p.name]
			if p.addrs = runningAddrs(&st); len(p.addrs) > 0 || st.Phase == corev1.PodFailed {
				continue
			}
			if len(eventsOf[p.name]) > 0 && failing[p].IsZero() {
				failing[p] = time.Now()
			}
			waiting = waiting || failing[p].IsZero() || time.Since(failing[p]) < t.Settle
		}
		if waiting && time.Since(started) < t.StartTimeout {
			sleep(ctx, pollInterval+time.Duration(len(pods))*2*time.Millisecond) // the next request fails if ctx is cancelled
			continue
		}
		return slices.DeleteFunc(pods, func(p *pod) bool {
			if len(p.addrs) == 0 {
				t.report.fail(diagnoseStart(states[p.name], eventsOf[p.name]).on(p.node), nil)
			}
			return len(p.addrs) == 0
		}), nil
	}
}

// runningAddrs returns the addresses of a pod that runs, or nil.
func runningAddrs(st *corev1.PodStatus) []netip.Addr {
	if len(st.ContainerStatuses) == 0 || !st.ContainerStatuses[0].Ready {
		return nil
	}
	var texts []string
	for _, ip := range st.PodIPs {
		texts = append(texts, ip.IP)
	}
	return parseAddrs(texts)
}

// sandboxID matches the part of kubelet's and the agent's messages that differs between attempts.
var sandboxID = regexp.MustCompile(` "[0-9a-f]{64}"|assign [0-9a-f]{64}/\w+: `)

// diagnoseStart returns why a pod does not run, from its status and its warning events.
func diagnoseStart(st corev1.PodStatus, events []corev1.Event) diagnosis {
	detail := ""
	for _, e := range events {
		if e.Reason == "FailedAddress" { // the agent's event
			return diagnosis{verdict: NoAddress, cause: "the pod gets no address: " + sandboxID.ReplaceAllString(e.Message, ""),
				remedy: "add or enable an IPPool that selects the node and has free addresses; kubectl causeway ipam check shows the pools' usage"}
		}
		detail = e.Reason + ": " + sandboxID.ReplaceAllString(e.Message, "")
	}
	for _, c := range st.ContainerStatuses {
		if end := c.State.Terminated; end != nil && strings.Contains(end.Message, "unknown command") {
			return diagnosis{verdict: NotTested, cause: "the agent's release has no probe command", remedy: "upgrade the agent"}
		} else if end != nil {
			detail = end.Reason + ": " + strings.TrimSpace(end.Message)
		}
	}
	if detail = cmp.Or(st.Message, detail); detail == "" {
		return diagnosis{verdict: PodNotStarted, cause: "the pod did not start in time", remedy: "check the node's kubelet and container runtime, or raise --start-timeout"}
	}
	return diagnosis{verdict: PodNotStarted, cause: "the pod does not start: " + detail,
		remedy: "correct this error; the logs of the node's kubelet and agent have the details"}
}
