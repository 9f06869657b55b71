// Package rollout starts and aborts the takeover of a Calico cluster, and moves its nodes between Calico and Causeway.
//
// All progress is stored in the cluster: the ConfigMap, the Nodes' labels and the agents' reports. Each command derives
// its next step from them, so it can be repeated after a crash.
package rollout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"

	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi/admin"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi/builtin"
)

const command = "kubectl causeway takeover"

// Config has the settings that all commands share. All fields are optional.
type Config struct {
	Namespace string    // Causeway's; default kube-system
	Out       io.Writer // for progress
	// Timeout limits a step that makes no progress. An outage of the API server does not count. The default is 3 minutes.
	Timeout time.Duration
	// CalicoTimeout limits the start of calico-node in a revert. The default of a minute is half the time for which BGP
	// peers keep the node's routes.
	CalicoTimeout time.Duration
	Poll          time.Duration // default 1 second
	// LockDuration is the time after which the lock of a crashed command expires. The default is 15 seconds.
	LockDuration time.Duration
}

// Rollout runs the commands on one cluster. It is not safe for concurrent use.
type Rollout struct {
	cfg     Config
	api     *rest.Config
	core    *builtin.Client
	dynamic dynamic.Interface
	retrier admin.Retrier // renews the lock before each attempt

	calico  takeover.Calico // set by load
	holder  string          // this command's name in the Lease; empty without the lock
	renewed time.Time
}

// New returns a Rollout. It sends no request.
func New(api *rest.Config, cfg Config) (*Rollout, error) {
	cfg.Namespace = cmp.Or(cfg.Namespace, metav1.NamespaceSystem)
	cfg.Timeout, cfg.CalicoTimeout = cmp.Or(cfg.Timeout, 3*time.Minute), cmp.Or(cfg.CalicoTimeout, time.Minute)
	cfg.Poll, cfg.LockDuration = cmp.Or(cfg.Poll, time.Second), cmp.Or(cfg.LockDuration, 15*time.Second)
	if cfg.Out == nil {
		cfg.Out = io.Discard
	}
	limited := rest.CopyConfig(api)
	limited.Timeout = cmp.Or(api.Timeout, 30*time.Second)
	limited.WarningHandler = rest.WarningLogger{} // admission can warn about the applied objects
	client, err := admin.NewClient(limited)
	if err != nil {
		return nil, err
	}
	r := &Rollout{cfg: cfg, api: api, core: client.Core, dynamic: client.Dynamic}
	r.retrier = admin.Retrier{Out: cfg.Out, Poll: cfg.Poll, Before: r.renewIfDue, Advice: "; run the command again to resume"}
	return r, nil
}

func (r *Rollout) printf(format string, args ...any) { fmt.Fprintf(r.cfg.Out, format+"\n", args...) }

var errNotStarted = errors.New("no takeover is in progress")

// load reads the state of the takeover.
func (r *Rollout) load(ctx context.Context) (takeover.Stage, error) {
	cm, err := r.core.CoreV1().ConfigMaps(r.cfg.Namespace).Get(ctx, takeover.ConfigMap, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return "", fmt.Errorf("%w (no ConfigMap %s/%s); begin with `%s start`", errNotStarted, r.cfg.Namespace, takeover.ConfigMap, command)
	} else if err != nil {
		return "", err
	}
	state, err := takeover.ParseState(cm.Data)
	if err != nil {
		return "", err
	}
	r.calico = state.Calico
	return state.Stage, nil
}

// requireOpen reads the state, and fails unless nodes can be moved.
func (r *Rollout) requireOpen(ctx context.Context) error {
	stage, err := r.load(ctx)
	if err != nil {
		return err
	}
	return refuseClosed(stage)
}

func refuseClosed(stage takeover.Stage) error {
	if stage == takeover.Open {
		return nil
	}
	return fmt.Errorf("the takeover is in the stage %s, which cannot be undone; complete it with `%s finish`", stage, command)
}

// hint returns a subcommand with its arguments, as the user must type it.
func (r *Rollout) hint(args string) string {
	if r.cfg.Namespace != metav1.NamespaceSystem {
		args += " --namespace " + r.cfg.Namespace
	}
	return "`" + command + " " + args + "`"
}
