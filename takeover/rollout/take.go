package rollout

import (
	"context"
	"errors"
	"fmt"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi/admin"
	"github.com/causeway-net/causeway/internal/text/plural"
)

// Take moves the selected nodes to Causeway, one at a time. It stops at the first node that does not become healthy.
func (r *Rollout) Take(ctx context.Context, s Selection) error {
	return r.each(ctx, "node", s, func(name string) error { return r.take(ctx, name) })
}

// each calls move for the selected nodes, with the lock.
func (r *Rollout) each(ctx context.Context, verb string, s Selection, move func(node string) error) error {
	selector, err := s.parse()
	if err != nil {
		return err
	}
	if err := r.requireOpen(ctx); err != nil {
		return err
	}
	return r.locked(ctx, verb, func() error {
		nodes, err := r.selectNodes(ctx, s.Names, selector)
		if err != nil {
			return err
		}
		for i, n := range nodes {
			role := ""
			if n.Reflector {
				role = " (route reflector)"
			}
			r.printf("[%d/%d] %s%s", i+1, len(nodes), n.Name, role)
			if err := move(n.Name); isDeletedNode(err, n.Name) {
				r.printf("  the Node was deleted")
			} else if err != nil {
				return fmt.Errorf("node %s: %w", n.Name, err)
			}
		}
		return r.retrier.Retry(ctx, func() error {
			status, err := r.Status(ctx)
			if err == nil {
				r.printf("%s", status.summary())
			}
			return err
		})
	})
}

// isDeletedNode reports whether err is about a Node that is gone, as an autoscaler causes it during a rollout.
func isDeletedNode(err error, name string) bool {
	var status *apierrors.StatusError
	if !errors.As(err, &status) || !apierrors.IsNotFound(status) {
		return false
	}
	d := status.Status().Details
	return d != nil && d.Kind == "nodes" && d.Name == name
}

func (r *Rollout) take(ctx context.Context, name string) error {
	start := time.Now()
	var n Node
	err := r.retrier.Wait(ctx, r.cfg.Timeout, func() (pending string, err error) {
		if n, err = r.observeNode(ctx, name); err != nil {
			return "", err
		}
		if err := r.requireAffinity(ctx); err != nil || n.Request == takeover.Take {
			return "", err
		}
		if n.withCalico() { // otherwise this ends an interrupted revert, which cannot wait
			if pending, err := r.obstacle(ctx, n); pending != "" || err != nil {
				return pending, err
			}
		}
		start = time.Now()
		return "", r.request(ctx, n, takeover.Take)
	})
	if errors.Is(err, admin.ErrTimeout) {
		return fmt.Errorf("%w\nThe node was not changed", err)
	} else if err != nil {
		return err
	}
	if n.Taken() && n.Status.Healthy {
		r.printf("  already taken")
		return nil
	}
	err = r.retrier.Wait(ctx, r.cfg.Timeout, func() (pending string, err error) {
		n, err = r.observeNode(ctx, name)
		switch {
		case err != nil || n.Taken() && n.Status.Healthy:
			return "", err
		case n.Request != takeover.Take:
			return "", fmt.Errorf("the label %s was changed by another client", takeover.Label)
		}
		return n.describe(), nil
	})
	if errors.Is(err, admin.ErrTimeout) {
		return fmt.Errorf("%w\nThe rollout has stopped. Return the node to Calico with %s", err, r.hint("revert "+name))
	} else if err != nil {
		return err
	}
	r.printf("  taken in %v, with %s", time.Since(start).Round(time.Second), plural.Count(n.Status.Pods, "pod", "pods"))
	return nil
}

// obstacle returns the reason why a node that Calico runs cannot be taken now, or "".
func (r *Rollout) obstacle(ctx context.Context, n Node) (string, error) {
	if !n.Ready {
		return "", errors.New("the node is not Ready; repair or delete it, or select the other nodes")
	}
	if n.Status.Phase != takeover.Standby || n.Status.Request != "" || !n.Status.Healthy {
		return n.describe(), nil
	}
	if err := r.requirePasswords(ctx); err != nil {
		return "", err
	}
	nodes, err := r.observeNodes(ctx)
	if err != nil {
		return "", err
	}
	for _, other := range nodes {
		switch {
		case other.Name == n.Name:
		case !other.Ready && other.Reflector && n.Reflector:
			return fmt.Sprintf("waiting for the route reflector %s, which is not Ready", other.Name), nil
		case !other.Ready: // a node that is down must not block the others
		case other.moving() || other.Taken() && !other.Status.Healthy:
			return fmt.Sprintf("waiting for node %s (%s); %s returns it to Calico", other.Name, other.describe(), r.hint("revert "+other.Name)), nil
		case other.Reflector && other.withCalico():
			if problem, err := r.calicoProblem(ctx, other.Name); problem != "" || err != nil {
				return fmt.Sprintf("waiting for the route reflector %s: %s", other.Name, problem), err
			}
		}
	}
	return r.controllerProblem(ctx) // a revert needs the controller
}
