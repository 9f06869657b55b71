package watch

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/model"
)

const fieldDNSServers = "dnsTrustedServers"

// ClusterDNS stands for the Services that are trusted by default. IsClusterDNS selects them.
var ClusterDNS = model.ServiceID{Namespace: metav1.NamespaceSystem}

// nodeLocalDNS has the addresses of NodeLocal DNSCache in Kubernetes' documentation and in Kubespray.
var nodeLocalDNS = []netip.AddrPort{netip.MustParseAddrPort("169.254.20.10:53"), netip.MustParseAddrPort("169.254.25.10:53")}

// DNSService has the addresses of a Service that may be a trusted server.
type DNSService struct {
	ClusterIPs []netip.Addr
	// Port is 53 if the Service has that port. Otherwise it is the first UDP port, or else the first port.
	Port uint16
}

// DNSServices is the result of one watch.
type DNSServices struct {
	Items   []DNSService
	Refused bool // the source reports the reason
}

// NewDNSService converts a Service.
func NewDNSService(s *corev1.Service) (out DNSService) {
	for _, text := range s.Spec.ClusterIPs {
		if a, err := netip.ParseAddr(text); err == nil {
			out.ClusterIPs = append(out.ClusterIPs, a)
		}
	}
	ports := s.Spec.Ports
	i := slices.IndexFunc(ports, func(p corev1.ServicePort) bool { return p.Port == dnsPort })
	if i < 0 {
		i = slices.IndexFunc(ports, func(p corev1.ServicePort) bool { return p.Protocol == corev1.ProtocolUDP })
	}
	if len(ports) > 0 {
		out.Port = uint16(ports[max(i, 0)].Port)
	}
	return out
}

// IsClusterDNS reports whether a Service of kube-system is trusted by default. kubeadm names it kube-dns, and Kubespray
// coredns and coredns-secondary. RKE2 and the CoreDNS chart derive its name from the Helm release, but set the label.
func IsClusterDNS(s *corev1.Service) bool {
	known := func(name string) bool { return name == "kube-dns" || name == "coredns" || name == "coredns-secondary" }
	return (known(s.Name) || known(s.Labels["k8s-app"])) && NewDNSService(s).Port == dnsPort
}

// DNSServicesNeeded returns the keys that Input.DNSServices needs.
func DNSServicesNeeded(in *Input, opt Options) (out []model.ServiceID) {
	configs := map[string]felixConfiguration{}
	for _, o := range in.Objects {
		if v, ok := o.value.(felixConfiguration); ok {
			configs[v.node] = v
		}
	}
	settings := mergeFelixConfigurations(configs, opt.Node)
	switch {
	case !in.HasDomains && !settings.dataplane.DNS.AllPods:
		return nil
	case settings.dnsServers == nil:
		return []model.ServiceID{ClusterDNS}
	}
	for _, s := range settings.dnsServers {
		if !s.addr.IsValid() {
			out = append(out, s.service)
		}
	}
	return out
}

// dnsServers sets Snapshot.DNSServers. from is the object that has dnsTrustedServers, if any.
func (b *builder) dnsServers(settings *felixSettings, from Sourced) {
	if !b.opt.Policy {
		return
	}
	if from.Object == nil {
		from.Object = &Object{Key: model.Object{Kind: v3.KindFelixConfiguration, Name: defaultConfiguration}}
	}
	report := func(field, problem string) {
		if problem != "" && (b.HasDomains || settings.dataplane.DNS.AllPods) {
			b.problem(from, true, cmp.Or(field, ".spec."+fieldDNSServers), "%s", problem)
		}
	}
	out := &b.s.DNSServers
	switch invalid, unknown := b.invalidDNSConfiguration(from.Key.Name); {
	case unknown:
		out.Pending, from = true, invalid
		report("", "is unknown until a version of this object is valid; the trusted servers stay unchanged")
		return
	case settings.dnsServers == nil:
		out.NodeLocal = nodeLocalDNS
		report("", b.trustService(dnsServer{service: ClusterDNS}))
	case len(settings.dnsServers) == 0:
		report("", "has no valid entry, so DNS names match nothing; list the pods' DNS servers")
	}
	for _, s := range settings.dnsServers {
		if s.addr.IsValid() {
			out.Trusted = append(out.Trusted, netip.AddrPortFrom(s.addr, s.port))
		} else {
			report(s.field, b.trustService(s))
		}
	}
	slices.SortFunc(out.Trusted, netip.AddrPort.Compare)
	out.Trusted = slices.Compact(out.Trusted)
}

// invalidDNSConfiguration returns a FelixConfiguration without a valid version that could override the list of the
// named one.
func (b *builder) invalidDNSConfiguration(name string) (Sourced, bool) {
	for _, p := range b.s.Problems {
		if p.Object.Kind == v3.KindFelixConfiguration && !p.Ignored && (p.Object.Name == name || p.Object.Name == nodeConfiguration+b.opt.Node) &&
			!slices.ContainsFunc(b.felixConfigs, func(o Sourced) bool { return o.Key == p.Object }) {
			return Sourced{&Object{Key: p.Object}, p.Source}, true
		}
	}
	return Sourced{}, false
}

// trustService adds the cluster IPs of a Service to the trusted servers. If there are none, it returns the reason.
func (b *builder) trustService(s dnsServer) (problem string) {
	out := &b.s.DNSServers
	before := len(out.Trusted)
	services, read := b.DNSServices[s.service]
	for _, service := range services.Items {
		for _, a := range service.ClusterIPs {
			out.Trusted = append(out.Trusted, netip.AddrPortFrom(a, cmp.Or(s.port, service.Port)))
		}
	}
	switch directory := !b.opt.NamespaceLabels; {
	case directory && s.service == ClusterDNS:
		return "is not set, and its default needs Kubernetes; list the addresses of the pods' DNS servers"
	case directory:
		return "names a Service, which needs Kubernetes; write the server's address"
	case !read:
		out.Pending = true
	case len(out.Trusted) > before, services.Refused:
	case s.service == ClusterDNS:
		return "is not set, and kube-system has no Service kube-dns or coredns with a cluster IP and port 53; list the pods' DNS servers"
	case len(services.Items) == 0:
		return fmt.Sprintf("names the %s, which does not exist; create it or correct the entry", s.service)
	default:
		return fmt.Sprintf("names the %s, which has no cluster IP; list the addresses of its servers", s.service)
	}
	return ""
}
