package source

import (
	"log/slog"
	"testing"

	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/datastore/owner"
	"github.com/causeway-net/causeway/internal/datastore/watch/kube"
	"github.com/causeway-net/causeway/internal/model"
)

// The source has no snapshot, so each claim that it tries to verify is an error.
func TestClaimsBesideCalico(t *testing.T) {
	for _, c := range []struct {
		minor    int
		kind     string
		verified bool
	}{
		{0, model.KindStatefulSet, true}, {32, model.KindStatefulSet, false},
		{0, model.KindVirtualMachine, true}, {31, model.KindVirtualMachine, false}, {32, model.KindVirtualMachine, true},
	} {
		s := &Source{cfg: Config{Log: slog.New(slog.DiscardHandler), Clients: &kubeapi.Clients{CalicoMinor: c.minor}}}
		pod, err := s.withOwner(t.Context(), "ns", "db-0", kube.Workload{Claim: &owner.Claim{Kind: c.kind}})
		if (err != nil) != c.verified || pod.Owner.Kind != "" {
			t.Errorf("%+v: owner %v, error %v", c, pod.Owner, err)
		}
	}
}
