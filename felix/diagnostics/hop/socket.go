package hop

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/causeway-net/causeway/felix/diagnostics/firewall"
	"github.com/causeway-net/causeway/felix/diagnostics/lookup"
	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/internal/explain"
	"github.com/causeway-net/causeway/internal/kernel/listener"
	"github.com/causeway-net/causeway/internal/kernel/podns"
	"github.com/causeway-net/causeway/internal/model"
)

// socket checks that the recipient of a request listens on the port.
func (p *packet) socket(ctx context.Context) error {
	if tunnel, _ := p.encapsulated(); tunnel || p.isExempt() || p.End == "" || p.isReply() || p.q.Port == 0 {
		return nil
	}
	protocol, known := map[uint8]string{model.ProtocolTCP: "TCP", model.ProtocolUDP: "UDP"}[p.q.Protocol]
	var (
		sockets    []listener.Socket
		redirected = p.nat.Doubt != "" // NAT rules may send the packet to another port
		err        error
	)
	switch {
	case !known:
		err = errors.New("only TCP and UDP sockets are read")
	case p.fib.Local:
		sockets, err = listener.Sockets(p.q.Protocol)
	default:
		switch sockets, redirected, err = p.podSockets(); {
		case p.q.Protocol != model.ProtocolTCP:
		case err != nil && p.sidecar(p.to) != "":
			err = errors.New("its sidecar accepts connections to every port")
		case err != nil && p.probePort(ctx):
			return nil
		}
	}
	if err != nil {
		p.Unchecked = fmt.Sprintf("whether %s listens on port %d: %v", p.End, p.q.Port, err)
		return nil
	}
	if i := slices.IndexFunc(sockets, func(s listener.Socket) bool { return s.Port() == p.q.Port && s.Accepts(p.q.To) }); i >= 0 {
		p.Pass(explain.PlaceSocket, "%s listens on %s %s", p.End, protocol, sockets[i].AddrPort)
		return nil
	}
	what, remedy := p.noListener(protocol, sockets)
	if redirected {
		p.Warn(explain.PlaceSocket, remedy, "%s, but its NAT rules may redirect the packet", what)
		return nil
	}
	p.End = ""
	p.stop(explain.PlaceSocket, remedy, "%s", what)
	return nil
}

// probePort tests the destination pod's TCP port with a SYN, and reports whether the pod replied. It is for pods whose
// sockets cannot be read: the agent's container has no access to their namespaces by default.
func (p *packet) probePort(ctx context.Context) bool {
	open, err := listener.Listens(ctx, netip.AddrPortFrom(p.q.To, p.q.Port))
	switch pod := p.End; {
	case err != nil:
		return false
	case open:
		p.Pass(explain.PlaceSocket, "%s listens on TCP port %d", pod, p.q.Port)
	default:
		p.End = ""
		p.stop(explain.PlaceSocket, "correct the port or the Service's targetPort, and check that the server runs and is not bound to a loopback address",
			"nothing listens on TCP port %d at the address of %s", p.q.Port, pod)
	}
	return true
}

// maxPorts limits the number of open ports in a remedy.
const maxPorts = 8

// noListener describes why none of the sockets receives the packet.
func (p *packet) noListener(protocol string, sockets []listener.Socket) (what, remedy string) {
	var (
		bound    []string // sockets on the packet's port
		open     []uint16 // ports that are open at the packet's address
		loopback = true
	)
	for _, s := range sockets {
		switch {
		case s.Port() == p.q.Port:
			bound, loopback = append(bound, s.String()), loopback && s.Addr().IsLoopback()
		case s.Accepts(p.q.To):
			open = append(open, s.Port())
		}
	}
	if len(bound) > 0 {
		slices.Sort(bound)
		what = fmt.Sprintf("%s listens only on %s %s", p.End, protocol, strings.Join(slices.Compact(bound), " and "))
		if loopback {
			what += ", a loopback address"
		}
		if p.fib.Local { // such a server often has no authentication
			return what, fmt.Sprintf("if the server is meant for other hosts and authenticates its clients, configure it to listen on %s", netip.AddrPortFrom(p.q.To, p.q.Port))
		}
		wildcard := map[bool]netip.Addr{true: netip.IPv4Unspecified(), false: netip.IPv6Unspecified()}[p.q.To.Is4()]
		return what, fmt.Sprintf("configure the server to listen on %s", netip.AddrPortFrom(wildcard, p.q.Port))
	}
	remedy = "start the server, or correct the port or the Service's targetPort"
	slices.Sort(open)
	if open = slices.Compact(open); len(open) > 0 && len(open) <= maxPorts {
		remedy += fmt.Sprintf("; open %s ports: %s", protocol, strings.Trim(fmt.Sprint(open), "[]"))
	}
	return fmt.Sprintf("nothing listens on %s port %d in %s", protocol, p.q.Port, p.End), remedy
}

// podSockets returns the sockets of the destination pod, and whether it has NAT rules, as a service mesh adds them.
func (p *packet) podSockets() (sockets []listener.Socket, nat bool, err error) {
	err = p.enterPod(p.to, func() (err error) {
		if err = hasOwnStack(p.q.To); err == nil {
			sockets, err = listener.Sockets(p.q.Protocol)
			nat = firewall.HasNAT()
		}
		return err
	})
	return sockets, nat, err
}

// enterPod runs f in a local pod's network namespace.
func (p *packet) enterPod(pod *policy.Endpoint, f func() error) error {
	var attached []model.Endpoint
	if p.cfg.Attached != nil {
		attached = p.cfg.Attached()
	}
	i := slices.IndexFunc(attached, func(ep model.Endpoint) bool { return ep.HostInterface == pod.Interface })
	if i < 0 {
		return podns.ErrNotVisible
	}
	ns, err := podns.Open(attached[i].NetNSHandle, attached[i].NetNSInode, podns.Dir)
	if err != nil {
		return err
	}
	defer ns.Close()
	return podns.Do(ns, f)
}

// hasOwnStack returns an error unless the thread's network namespace itself receives the packets to an address. Kata
// Containers, KubeVirt and gVisor pass them on to another network stack.
func hasOwnStack(a netip.Addr) error {
	k, err := lookup.Open()
	if err != nil {
		return err
	}
	defer k.Close()
	_, own, err := k.LocalLink(a)
	if err != nil {
		return err
	}
	tap, err := k.HasTap()
	if err == nil && (tap || !own) {
		return errors.New("its sockets are not in its network namespace, as in a virtual machine or sandbox")
	}
	return err
}
