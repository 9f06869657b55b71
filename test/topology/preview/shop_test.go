package preview

import (
	"fmt"
	"maps"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/causeway-net/causeway/test/cluster/apiserver"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/lab/kubelab"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

// shop does the work of Kubernetes' controllers, the kubelets and kube-proxy for one namespace. It reads only the objects
// that the API server has stored.
type shop struct {
	*bed
	namespace string
	pods      map[string]*runningPod // by workload
	services  map[string]*corev1.Service
	backends  map[string]int // by Service
	serial    int
}

type runningPod struct {
	*lab.Pod
	object    *corev1.Pod
	template  string
	listeners []net.Listener
}

type template struct {
	kind string
	corev1.PodTemplateSpec
}

func (s *shop) templates(t *testing.T) map[string]template {
	out, all := map[string]template{}, metav1.ListOptions{}
	apps := s.clients.Core.AppsV1()
	deployments, err := apps.Deployments(s.namespace).List(t.Context(), all)
	must(t, err)
	for _, w := range deployments.Items {
		out[w.Name] = template{"Deployment", w.Spec.Template}
	}
	stateful, err := apps.StatefulSets(s.namespace).List(t.Context(), all)
	must(t, err)
	for _, w := range stateful.Items {
		out[w.Name] = template{"StatefulSet", w.Spec.Template}
	}
	daemons, err := apps.DaemonSets(s.namespace).List(t.Context(), all)
	must(t, err)
	for _, w := range daemons.Items {
		out[w.Name] = template{"DaemonSet", w.Spec.Template}
	}
	jobs, err := apiserver.Clientset(s.clients).BatchV1().CronJobs(s.namespace).List(t.Context(), all)
	must(t, err)
	for _, w := range jobs.Items {
		out[w.Name] = template{"CronJob", w.Spec.JobTemplate.Spec.Template}
	}
	return out
}

// rollOut replaces the pods whose templates have changed, and programs the Services.
func (s *shop) rollOut(t *testing.T) {
	templates := s.templates(t)
	for name, p := range s.pods {
		if w, ok := templates[name]; p.object.Namespace == s.namespace && (!ok || w.String() != p.template) {
			s.stop(t, p)
			delete(s.pods, name)
		}
	}
	for _, name := range keys(templates) {
		if s.pods[name] == nil {
			s.pods[name] = s.start(t, s.namespace, name, templates[name])
		}
	}
	s.programServices(t)
	s.settle(t)
}

// start runs a pod with the name and the labels that its controller would give it, on the next node.
func (s *shop) start(t *testing.T, namespace, workload string, w template) *runningPod {
	s.serial++
	node := s.nodes[s.serial%2]
	pod := kubelab.NewPod(node.Name(), namespace, "")
	pod.Labels = maps.Clone(w.Labels)
	switch hash := fmt.Sprint("7c9b", s.serial); w.kind {
	case "Deployment":
		pod.Name, pod.Labels["pod-template-hash"] = workload+"-"+hash+"-x7k2p", hash
	case "StatefulSet":
		pod.Name = fmt.Sprint(workload, "-", s.serial)
		pod.Labels["statefulset.kubernetes.io/pod-name"] = pod.Name
	case "DaemonSet":
		pod.Name = workload + "-" + strings.Map(func(digit rune) rune { return rune("bcdfghjklm"[digit-'0']) }, fmt.Sprintf("%05d", s.serial))
		pod.Labels["pod-template-generation"] = fmt.Sprint(s.serial)
	case "CronJob":
		job := fmt.Sprint(workload, "-", 29440000+s.serial)
		pod.Name, pod.Labels["batch.kubernetes.io/job-name"] = job+"-b5n4q", job
	}
	pod.OwnerReferences = []metav1.OwnerReference{{APIVersion: "apps/v1", Kind: w.kind, Name: workload, UID: "owner", Controller: new(true)}}
	pod.Spec.ServiceAccountName, pod.Spec.Containers = w.Spec.ServiceAccountName, w.Spec.Containers
	uid, err := s.kube.CreatePod(t.Context(), pod)
	must(t, err)
	p := &runningPod{object: pod, template: w.String()}
	scenario.Eventually(t, time.Minute, "STATUS", func() error { return node.CNIStatus(t.Context()) })
	scenario.Eventually(t, time.Minute, "ADD", func() error {
		p.Pod, err = node.AddPod(t.Context(), pod.Name, lab.PodOptions{Namespace: namespace, UID: uid})
		return err
	})
	must(t, s.kube.SetRunning(t.Context(), namespace, pod.Name, p.Addresses))
	for _, port := range pod.Spec.Containers[0].Ports {
		must(t, p.Do(func() error {
			l, err := net.Listen("tcp4", fmt.Sprint(":", port.ContainerPort))
			if err == nil {
				p.listeners = append(p.listeners, l)
				go acceptAll(l)
			}
			return err
		}))
	}
	return p
}

func acceptAll(l net.Listener) {
	for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
		conn.Close()
	}
}

func (s *shop) stop(t *testing.T, p *runningPod) {
	for _, l := range p.listeners {
		l.Close()
	}
	must(t, p.Node().DeletePod(t.Context(), p.Name))
	must(t, s.kube.DeletePod(t.Context(), p.object.Namespace, p.Name))
}

// endpoints follows the rules of the EndpointSlice controller.
func (s *shop) endpoints(service *corev1.Service) (out []netip.AddrPort) {
	target := service.Spec.Ports[0].TargetPort
	for _, name := range keys(s.pods) {
		p := s.pods[name]
		if p.object.Namespace != s.namespace || !labels.SelectorFromSet(service.Spec.Selector).Matches(labels.Set(p.object.Labels)) {
			continue
		}
		number := target.IntVal
		for _, port := range p.object.Spec.Containers[0].Ports {
			if port.Name == target.StrVal {
				number = port.ContainerPort
			}
		}
		if number != 0 {
			out = append(out, netip.AddrPortFrom(p.Address(false), uint16(number)))
		}
	}
	return out
}

// programServices writes kube-proxy's translations. The backends of a Service take turns.
func (s *shop) programServices(t *testing.T) {
	list, err := s.clients.Core.CoreV1().Services(s.namespace).List(t.Context(), metav1.ListOptions{})
	must(t, err)
	s.services, s.backends = map[string]*corev1.Service{}, map[string]int{}
	var pre, post []string
	for i := range list.Items {
		service := &list.Items[i]
		port, endpoints := service.Spec.Ports[0], s.endpoints(service)
		s.services[service.Name], s.backends[service.Name] = service, len(endpoints)
		matches := []string{fmt.Sprintf("ip daddr %s tcp dport %d", service.Spec.ClusterIP, port.Port)}
		if port.NodePort != 0 {
			matches = append(matches, fmt.Sprintf("ip daddr 10.10.0.11 tcp dport %d", port.NodePort))
			post = append(post, fmt.Sprintf("meta l4proto tcp ct original proto-dst %d masquerade", port.NodePort))
		}
		for n, to := range endpoints {
			post = append(post, fmt.Sprintf("ip saddr %[1]s ip daddr %[1]s masquerade", to.Addr()))
			for _, match := range matches {
				pre = append(pre, fmt.Sprintf("%s numgen inc mod %d 0 dnat to %s", match, len(endpoints)-n, to))
			}
		}
	}
	for _, n := range s.nodes {
		shell(t, n, fmt.Sprintf("nft -f - <<END\ntable ip shop\ndelete table ip shop\ntable ip shop {\n"+
			"chain pre {\ntype nat hook prerouting priority dstnat\n%s\n}\nchain post {\ntype nat hook postrouting priority srcnat\n%s\n}\n}\nEND",
			strings.Join(pre, "\n"), strings.Join(post, "\n")))
	}
}

// use is a client's connection. The client keeps the Service's name and port, or the pod's port.
type use struct {
	from, service, pod string
	port               int
}

// failures returns the uses that fail. It connects once for each backend.
func (s *shop) failures(uses []use, timeout time.Duration) (out []use) {
	for _, u := range uses {
		do, host := s.Node("n3").Do, "10.10.0.11"
		if u.from != "outside" {
			do = s.pods[u.from].Do
		}
		switch {
		case u.pod != "":
			host = s.pods[u.pod].Address(false).String()
		case s.backends[u.service] == 0:
			out = append(out, u)
			continue
		case u.from != "outside":
			host = s.services[u.service].Spec.ClusterIP
		}
		for range max(s.backends[u.service], 1) {
			err := do(func() error {
				conn, err := net.DialTimeout("tcp4", net.JoinHostPort(host, fmt.Sprint(u.port)), timeout)
				if err == nil {
					conn.Close()
				}
				return err
			})
			if err != nil {
				out = append(out, u)
				break
			}
		}
	}
	return out
}
