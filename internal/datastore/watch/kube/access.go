package kube

import (
	"errors"
	"fmt"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/causeway-net/causeway/internal/model"
)

// UnauthorizedProblem is the problem of every watch that fails with 401. It names no watch and no node, so that the
// snapshot has it once, and `causewayctl problems` has it once for all nodes.
//
// The agent cannot get a new token. client-go reads the token's file again every minute, and the kubelet renews it after
// 80 % of its hour. A restart of the container would not renew it, so the liveness probe must not fail.
func (s *Source) UnauthorizedProblem() model.Problem {
	return model.Problem{
		Code:   faultUnauthorized.Code,
		Object: model.Object{Kind: "Watch", Name: "kubernetes"},
		Message: "the API server rejects the agent's credentials (401 Unauthorized), as after a replacement of the service-account key. " +
			"Running pods keep their rules; new pods fail or are blocked. The kubelet renews a pod's token within an hour. " +
			"For new tokens now, run: kubectl -n " + s.cfg.SecretNamespace + " rollout restart daemonset/causeway-agent deployment/causeway-controller. " +
			"Restart kube-proxy and CoreDNS too. If the agent has a --kubeconfig, renew that and restart the agent",
	}
}

// ErrUnauthorized is matched by the result of Refusal if the API server rejects the agent's credentials.
var ErrUnauthorized = errors.New("the API server rejects the agent's credentials (401 Unauthorized)")

// Refusal returns an error while the API server refuses a watch without which a new pod cannot get its current policy.
// An unreachable API server is no refusal, because no action on this node would help.
func (s *Source) Refusal() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	feeds := s.feeds
	if s.policy != nil {
		feeds = slices.Concat(feeds, s.policy.feeds())
	}
	var forbidden error
	for _, f := range feeds {
		switch {
		case f.ended || f.failing == nil || time.Since(f.failingSince) < refusalGrace:
		case apierrors.IsUnauthorized(f.failing):
			return fmt.Errorf("%w, so new pods cannot get their policies; causewayctl problems has the remedy", ErrUnauthorized)
		case forbidden == nil && apierrors.IsForbidden(f.failing) && s.decidesPolicy(f):
			forbidden = fmt.Errorf("the watch of %s is forbidden, so new pods cannot get their current policies; apply the RBAC of this release", f.name)
		}
	}
	return forbidden
}

// decidesPolicy reports whether the policy of a new pod depends on a feed. s.mu is held.
func (s *Source) decidesPolicy(f *feed) bool {
	if f == s.podFeed || f == s.nsFeed {
		return true
	}
	return s.policy != nil && slices.Contains(s.policy.static, f) && f.demand == nil
}
