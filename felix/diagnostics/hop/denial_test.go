package hop

import (
	"strings"
	"testing"

	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/internal/model"
)

func TestDenialByDefault(t *testing.T) {
	s := &trace.Stage{Decision: policy.Deny, Reason: trace.ByDefault}
	s.Endpoint.Kind = model.EndpointWorkload
	if reason(s) != "the pod's policy is pending" || !strings.Contains(remedy(s), "causewayctl problems") {
		t.Errorf("pod: reason %q, remedy %q", reason(s), remedy(s))
	}
	s.Endpoint.Kind = model.EndpointHost
	if reason(s) != "no policy decides" || !strings.Contains(remedy(s), "HostEndpoint") {
		t.Errorf("host: reason %q, remedy %q", reason(s), remedy(s))
	}
}
