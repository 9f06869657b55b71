package status

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/causeway-net/causeway/internal/explain"
)

// Denied lists the flows that policy denied on this node in the last ten minutes.
type Denied struct {
	Flows []DeniedFlow `json:"flows"` // newest first
	// Pods maps this node's pod addresses to NAMESPACE/POD. A client that queries several nodes uses it to name both
	// ends of each flow.
	Pods map[netip.Addr]string `json:"pods,omitempty"`
	// Error is the reason why denied packets cannot be received from the kernel (NFLOG), or empty.
	Error string `json:"error,omitempty"`
}

// DeniedFlow aggregates the denied packets from one source to one destination address, protocol and port.
type DeniedFlow struct {
	Source      netip.Addr `json:"source"`
	Destination netip.Addr `json:"destination"`
	From        string     `json:"from,omitempty"`     // NAMESPACE/POD of the source, if known
	To          string     `json:"to,omitempty"`       // NAMESPACE/POD of the destination, if known
	Protocol    string     `json:"protocol"`           // a name such as tcp, or a number
	Port        uint16     `json:"port,omitempty"`     // destination port
	ICMPType    *uint8     `json:"icmpType,omitempty"` // set for icmp and icmpv6
	// Staged is set if the packets were allowed, but staged policies would deny them if enforced.
	Staged bool      `json:"staged,omitempty"`
	Times  int       `json:"times"` // packets logged; NFLOG is rate-limited, so more may have been sent
	First  time.Time `json:"first"`
	Last   time.Time `json:"last"`

	Place    string `json:"place,omitempty"`    // felix/policy/trace.Point
	Endpoint string `json:"endpoint,omitempty"` // endpoint whose policies denied the flow: "Pod NAMESPACE/NAME" or "HostEndpoint NAME"
	Tier     string `json:"tier,omitempty"`
	Policy   string `json:"policy,omitempty"` // kind and name of the denying policy; empty if no rule matched
	Rule     *int   `json:"rule,omitempty"`
	// DNS is the state at the last packet. It is nil if DNS names play no part.
	DNS *explain.DNS `json:"dns,omitempty"`
	Why string       `json:"why"` // the fields above as a sentence
}

// FetchDenied returns the recently denied flows from the agent at socket.
func FetchDenied(ctx context.Context, socket string) (d Denied, err error) {
	return d, ask(ctx, socket, "/denied", nil, &d)
}

// dnsPrefix separates the description of the names in DeniedFlow.Why.
const dnsPrefix = "; DNS at that time: "

// SetDNS sets DNS and appends its text to Why. d may be nil.
func (f *DeniedFlow) SetDNS(d *explain.DNS) {
	if f.DNS = d; d != nil {
		f.Why += dnsPrefix + d.Text
	}
}

// DestinationName returns the destination's pod, or else its DNS name, or "".
func (f *DeniedFlow) DestinationName() string { return cmp.Or(f.To, f.DNS.Name()) }

// Remedies returns a line for each different DNS cause of the flows.
func Remedies(flows []DeniedFlow) (out []string) {
	for _, f := range flows {
		if f.DNS != nil && f.DNS.Cause != "" {
			out = append(out, fmt.Sprintf("Remedy (%s): %s", f.DNS.Cause, f.DNS.Remedy))
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// DeniedWithoutNames is the path for Copy that omits the DNS names that pods have resolved, and keeps the causes.
const DeniedWithoutNames = "/denied?names=omit"

func (s *Server) denied(w http.ResponseWriter, r *http.Request) {
	d, omit := s.cfg.Denied(), r.URL.Query().Get("names") == "omit"
	for i := range d.Flows {
		if f := &d.Flows[i]; omit && f.DNS != nil {
			f.Why, _, _ = strings.Cut(f.Why, dnsPrefix)
			f.DNS = &explain.DNS{Cause: f.DNS.Cause}
		}
	}
	answer(w, d)
}
