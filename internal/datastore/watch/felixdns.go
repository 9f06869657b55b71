package watch

import (
	"net/netip"
	"strconv"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/causeway-net/causeway/internal/model"
)

// An agent never rejects the object because of these fields. Its defaults would then apply, and they may trust more servers.

const dnsPort = 53

// dnsServer is an entry of dnsTrustedServers. It has either an address or a Service.
type dnsServer struct {
	field   string
	addr    netip.Addr
	service model.ServiceID
	port    uint16 // 0 selects the Service's DNS port
}

// parseDNSServers skips invalid entries. The result is never nil, so it always replaces the default.
func parseDNSServers(c *checker, path string, list *[]string) ([]dnsServer, bool) {
	out := []dnsServer{}
	for i, text := range *list {
		s, ok := parseDNSServer(text)
		s.field = at(path, i)
		if !ok {
			c.tolerated(s.field, `is %q, which is not trusted; must be a server such as "192.0.2.53", "[2001:db8::53]:5353" or "k8s-service:kube-system/kube-dns"`, text)
			continue
		}
		out = append(out, s)
	}
	return out, true
}

// parseDNSServer parses IP[:port] or k8s-service:[namespace/]name[:port].
func parseDNSServer(text string) (s dnsServer, ok bool) {
	name, isService := strings.CutPrefix(text, "k8s-service:")
	if !isService {
		server, _ := netip.ParseAddrPort(text)
		if a, err := netip.ParseAddr(text); err == nil {
			server = netip.AddrPortFrom(a, dnsPort)
		}
		a := server.Addr()
		return dnsServer{addr: a, port: server.Port()}, server.Port() != 0 && a.Zone() == "" && !a.Is4In6() && !a.IsUnspecified() && !a.IsMulticast()
	}
	name, port, hasPort := strings.Cut(name, ":")
	if hasPort {
		n, err := strconv.ParseUint(port, 10, 16)
		if err != nil || n == 0 {
			return s, false
		}
		s.port = uint16(n)
	}
	s.service = model.ServiceID{Namespace: metav1.NamespaceSystem, Name: name}
	if namespace, name, ok := strings.Cut(name, "/"); ok {
		s.service = model.ServiceID{Namespace: namespace, Name: name}
	}
	return s, len(validation.IsDNS1123Label(s.service.Namespace))+len(validation.IsDNS1123Label(s.service.Name)) == 0
}

// maxExtraTTL keeps the sum with any TTL within a time.Duration.
const maxExtraTTL = 365 * 24 * time.Hour

func parseExtraTTL(c *checker, path string, d *metav1.Duration) (time.Duration, bool) {
	if d.Duration < 0 || d.Duration > maxExtraTTL {
		c.ignored(path, "is %v; must be from 0s to %dh", d.Duration, maxExtraTTL/time.Hour)
		return 0, false
	}
	return d.Duration, true
}

func parseCacheEpoch(_ *checker, _ string, n *int) (int, bool) { return *n, true }
