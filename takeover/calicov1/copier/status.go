package copier

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi/builtin"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/takeover/calicov1"
)

// These limits keep the problems below the 256 KiB of an object's annotations.
const maxProblems, maxMessage = 50, 600

// status publishes the problems in the copier's Lease.
type status struct {
	log  *slog.Logger
	core *builtin.Client
	self model.Object

	mu       sync.Mutex
	problems map[string][]model.Problem
}

func newStatus(log *slog.Logger, core *builtin.Client, namespace string) *status {
	return &status{log: log, core: core, self: model.Object{Kind: "Deployment", Namespace: namespace, Name: calicov1.Name}, problems: map[string][]model.Problem{}}
}

// set replaces the problems of a key.
func (s *status) set(key string, problems []model.Problem) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.problems[key] = problems; len(problems) == 0 {
		delete(s.problems, key)
	}
}

// fail sets a problem of the copier itself. A nil error clears it.
func (s *status) fail(key string, err error) {
	var problems []model.Problem
	if err != nil {
		problems = []model.Problem{{Object: s.self, Message: err.Error()}}
	}
	s.set(" "+key, problems) // sorts before the objects
}

func (s *status) encode() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := []model.Problem{}
	for _, key := range slices.Sorted(maps.Keys(s.problems)) {
		all = append(all, s.problems[key]...)
	}
	if more := len(all) - maxProblems; more > 0 {
		all = append(all[:maxProblems], model.Problem{Object: s.self, Message: fmt.Sprintf("%d more problems are omitted; resolve the listed ones first", more)})
	}
	for i := range all {
		all[i].Message = fmt.Sprintf("%.*s", maxMessage, all[i].Message)
	}
	text, _ := json.Marshal(all) // cannot fail: all fields are strings or booleans
	return string(text)
}

// run writes the Lease after each change and at each RenewInterval. At the end it marks the copier as stopped.
func (s *status) run(ctx context.Context) error {
	var (
		written string
		renewed time.Time
	)
	tick := time.NewTicker(250 * time.Millisecond)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			last, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
			s.write(last, written, nil)
			cancel()
			return nil
		case <-tick.C:
		}
		if text := s.encode(); text != written || time.Since(renewed) >= calicov1.RenewInterval {
			written, renewed = text, time.Now()
			s.write(ctx, text, &metav1.MicroTime{Time: renewed})
		}
	}
}

func (s *status) write(ctx context.Context, problems string, renewed *metav1.MicroTime) {
	ctx, cancel := context.WithTimeout(ctx, kubeapi.RequestTimeout)
	defer cancel()
	lease, err := json.Marshal(coordinationv1.Lease{
		TypeMeta:   metav1.TypeMeta{APIVersion: coordinationv1.SchemeGroupVersion.String(), Kind: "Lease"},
		ObjectMeta: metav1.ObjectMeta{Name: s.self.Name, Annotations: map[string]string{calicov1.ProblemsAnnotation: problems}},
		Spec:       coordinationv1.LeaseSpec{RenewTime: renewed},
	})
	if err == nil {
		_, err = s.core.CoordinationV1().Leases(s.self.Namespace).Patch(ctx, s.self.Name, types.ApplyPatchType, lease, metav1.PatchOptions{FieldManager: s.self.Name, Force: new(true)})
	}
	if err != nil {
		s.log.Warn("cannot write the Lease; `causewayctl problems` will report the copier as stopped", "error", err)
	}
}
