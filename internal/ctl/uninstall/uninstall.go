// Package uninstall removes Causeway from a Kubernetes cluster: its pods' network, its state on the nodes, and its API
// objects. `causewayctl backup` prints the objects that it saves first.
//
// Inspect only reads, and returns a Plan. Every step of Plan.Run is idempotent, and deletes nothing that an earlier
// step needs. A ConfigMap holds the facts that outlive the agents' DaemonSet, and is deleted last. A new Plan therefore
// resumes a run that was interrupted at any point. Run itself repeats a step during an outage of the API server.
package uninstall

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/causeway-net/causeway/internal/datastore/kubeapi/admin"
	"github.com/causeway-net/causeway/internal/text/plural"
)

// Config has the operator's choices.
type Config struct {
	Namespace  string // of the agents; empty: search all namespaces
	DeletePods bool   // delete the pods that have a Causeway address, instead of refusing
	BackupDir  string // required
	// NodeTimeout is how long to wait while no cleanup Job finishes. A pod gets a quarter of it after its grace period.
	// Required.
	NodeTimeout time.Duration
	Poll        time.Duration // interval of the checks while waiting; required
	Out         io.Writer     // progress; required
}

// ErrNodesLeft is returned if everything was removed except the state on some nodes.
var ErrNodesLeft = errors.New("some nodes were not cleaned")

// Run carries out the plan. It returns Plan.Refusal without changing anything, if that is not nil.
func (p *Plan) Run(ctx context.Context) error {
	if err := p.Refusal(); err != nil {
		return err
	}
	for _, step := range []struct {
		name string
		run  func(context.Context) error
	}{
		{"save the objects", p.backup},
		{"record the progress", p.saveProgress},
		{"delete pods", p.deletePods}, // CNI DEL needs the agents
		{"stop Causeway", p.stopWorkloads},
		{"clear the addresses of Services", p.clearServices}, // after the controller, before the blocks
		{"clean the nodes", p.cleanNodes},
		{"delete admission policies", p.deleter(admissionKinds)},
		{"delete CRDs", p.deleteCRDs},
		{"delete the remaining objects", p.deleter(otherKinds)},
		{"delete the progress record", p.deleteProgress},
	} {
		if err := p.retrier.Retry(ctx, func() error { return step.run(ctx) }); err != nil {
			return fmt.Errorf("%s: %w\nThe uninstall is incomplete. Run the command again to resume", step.name, err)
		}
	}
	if len(p.progress.Nodes) == 0 {
		p.logf("Causeway is uninstalled. Nodes are NotReady until they have another network.")
		return nil
	}
	for _, name := range p.progress.Nodes {
		p.logf("Not cleaned: %s: %s", name, p.skipped[name])
	}
	return fmt.Errorf("%w: %s\nEverything else is removed. Run the command again when they are available, or give them up with: kubectl -n %s delete configmap %s",
		ErrNodesLeft, abbreviate(p.progress.Nodes), p.namespace, progressName)
}

func (p *Plan) logf(format string, args ...any) { fmt.Fprintf(p.cfg.Out, format+"\n", args...) }

// wait calls pending until it returns no names. The error after an interruption has the last names.
func (p *Plan) wait(ctx context.Context, pending func() ([]string, error)) error {
	var last string
	err := p.retrier.Wait(ctx, admin.NoTimeout, func() (string, error) {
		names, err := pending()
		if err != nil || len(names) == 0 {
			return "", err
		}
		last = "waiting for " + abbreviate(names)
		return last, nil
	})
	if err != nil && ctx.Err() != nil && last != "" {
		return fmt.Errorf("%w while %s", err, last)
	}
	return err
}

// abbreviate joins the first ten names, and counts the others.
func abbreviate(names []string) string { return plural.List(names, 10) }
