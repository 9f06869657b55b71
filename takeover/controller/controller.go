// Package controller selects the controller's loops by the stage of a takeover from Calico.
//
//	Open       Calico's objects: NodeShards, the notification key, autodetection, the sweeper and the mirror
//	Finishing  the first three only, because the objects are being copied
//	Finished   Causeway's objects: the normal loops
//
// # Permissions
//
// The controller needs these in addition to those of internal/controller.
//
//	in the controller's own namespace (Role):
//	  core                   configmaps causeway-takeover       get
//	in the cluster (ClusterRole):
//	  crd.projectcalico.org  ipamblocks                         get, list, watch, update, delete
//	  crd.projectcalico.org  blockaffinities                    list, watch, create, update, delete
//	  crd.projectcalico.org  ipamhandles                        list, watch, create, update, delete
//	  crd.projectcalico.org  stagednetworkpolicies              list, watch
//	  crd.projectcalico.org  stagedglobalnetworkpolicies        list, watch
//	  crd.projectcalico.org  stagedkubernetesnetworkpolicies    list, watch
package controller

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/internal/calico/takeover/convert"
	"github.com/causeway-net/causeway/internal/controller"
	"github.com/causeway-net/causeway/internal/controller/announcekey"
	"github.com/causeway-net/causeway/internal/controller/autodetection"
	"github.com/causeway-net/causeway/internal/controller/nodeshards"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/process/task"
	"github.com/causeway-net/causeway/takeover/calicoapi"
	"github.com/causeway-net/causeway/takeover/mirror"
)

// Config configures the takeover mode.
type Config struct {
	Normal  controller.Config // required: its Clients and Loops run at stage Finished
	REST    *rest.Config      // required
	Sweeper controller.Loop   // required: releases the addresses of deleted nodes at stage Open
	// HostLocalSweeper replaces Sweeper and the mirror if Calico uses host-local. Required.
	HostLocalSweeper controller.Loop
	// Interval is the time between two reads of the stage; default 1 s.
	Interval time.Duration
}

// Lead is a value for controller.Config.Lead.
func (c Config) Lead(ctx context.Context, run controller.RunFunc) error {
	var state takeover.State // no stage: not read yet
	for ctx.Err() == nil {
		if state.Stage == takeover.Finished {
			c.Normal.Log.Info("takeover finished; starting the normal loops")
			return run(ctx, c.Normal.Clients, c.Normal.Loops)
		}
		clients, loops, err := c.loops(state)
		if err != nil {
			return err
		}
		stage, end := context.WithCancel(ctx)
		err = task.Run(stage, c.Normal.Log,
			task.Func("takeover loops", func(ctx context.Context) error { return run(ctx, clients, loops) }),
			task.Func("takeover stage", func(ctx context.Context) error {
				state = c.awaitChange(ctx, state)
				end()
				<-ctx.Done() // a task that returns earlier counts as failed
				return nil
			}))
		end()
		if err != nil {
			return err
		}
	}
	return nil
}

// loops returns the clients and loops of a stage before Finished.
func (c Config) loops(state takeover.State) (*kubeapi.Clients, []controller.Loop, error) {
	if state.Stage == "" {
		return c.Normal.Clients, []controller.Loop{controller.LoopFunc(func(t *controller.Term) error {
			t.AddReadyCheck(func() error {
				return fmt.Errorf("ConfigMap %s/%s has not been read yet", c.Normal.Namespace, takeover.ConfigMap)
			})
			return nil
		})}, nil
	}
	loops := []controller.Loop{announcekey.Loop, autodetection.Loop, nodeshards.Loop{}}
	if state.Stage == takeover.Open && state.Calico.UsesPodCIDR() {
		loops = append(loops, c.HostLocalSweeper)
	} else if state.Stage == takeover.Open {
		loops = append(loops, c.Sweeper, mirror.Loop{REST: c.REST, Calico: state.Calico})
	}
	c.Normal.Log.Info("starting the loops of the takeover", "stage", state.Stage, "calico", state.Calico.Version, "ipam", state.Stage == takeover.Open)
	clients, err := calicoapi.Clients(c.REST, state.Calico)
	return clients, loops, err
}

// awaitChange returns when the stage or Calico's version differs from old, or when ctx is cancelled. A failed read
// changes nothing (I4).
func (c Config) awaitChange(ctx context.Context, old takeover.State) takeover.State {
	tick := time.NewTicker(cmp.Or(c.Interval, time.Second))
	defer tick.Stop()
	logged := ""
	for {
		state, err := c.read(ctx)
		switch {
		case ctx.Err() != nil:
			return old
		case err == nil && (state.Stage != old.Stage || state.Calico.Version != old.Calico.Version):
			return state
		case err == nil:
			logged = ""
		case err.Error() != logged:
			logged = err.Error()
			c.Normal.Log.Warn("cannot read the stage of the takeover; the loops stay as they are", "stage", old.Stage, "error", err)
		}
		select {
		case <-ctx.Done():
			return old
		case <-tick.C:
		}
	}
}

// read returns the state. `takeover finish` removes the ConfigMap and the right to read it. Without either, the takeover
// is finished if IPAMBlocks are served by Causeway's CRD and no longer by Calico's.
func (c Config) read(ctx context.Context) (takeover.State, error) {
	ctx, cancel := context.WithTimeout(ctx, kubeapi.RequestTimeout)
	defer cancel()
	cm, err := c.Normal.Clients.Core.CoreV1().ConfigMaps(c.Normal.Namespace).Get(ctx, takeover.ConfigMap, metav1.GetOptions{})
	if err == nil {
		return takeover.ParseState(cm.Data)
	}
	if !apierrors.IsNotFound(err) && !apierrors.IsForbidden(err) {
		return takeover.State{}, fmt.Errorf("read ConfigMap %s/%s: %w", c.Normal.Namespace, takeover.ConfigMap, err)
	}
	ours, oursErr := c.servesBlocks(ctx, v3.SchemeGroupVersion.String())
	calicos, calicosErr := c.servesBlocks(ctx, convert.Stored.String())
	if ours && !calicos && calicosErr == nil {
		return takeover.State{Stage: takeover.Finished}, nil
	}
	return takeover.State{}, fmt.Errorf("%w; run `kubectl causeway takeover start`, or remove --takeover if the takeover is finished", errors.Join(err, oursErr, calicosErr))
}

func (c Config) servesBlocks(ctx context.Context, groupVersion string) (bool, error) {
	var list metav1.APIResourceList
	err := c.Normal.Clients.Core.GetInto(ctx, &list, "/apis", groupVersion)
	if err != nil && !apierrors.IsNotFound(err) {
		return false, fmt.Errorf("discover %s: %w", groupVersion, err)
	}
	return slices.ContainsFunc(list.APIResources, func(r metav1.APIResource) bool { return r.Name == "ipamblocks" }), nil
}
