package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"time"

	"github.com/causeway-net/causeway/cni-plugin/install"
	"github.com/causeway-net/causeway/cni-plugin/veth"
	"github.com/causeway-net/causeway/felix"
	"github.com/causeway-net/causeway/flows/recorder"
	"github.com/causeway-net/causeway/internal/datastore/node"
	"github.com/causeway-net/causeway/internal/datastore/watch/source"
	"github.com/causeway-net/causeway/internal/process/rundir"
	"github.com/causeway-net/causeway/takeover/supervisor"
)

// runCleanup removes Causeway from this host and prints a line for each removal. It continues after an error. The
// node's blocks return to their pools when the Node is deleted.
func runCleanup(ctx context.Context, o options, out io.Writer) error {
	log, err := logger(o.logLevel)
	if err != nil {
		return err
	}
	if err := supervisor.AllowCleanup(o.stateDir); err != nil {
		return err
	}
	// The lock keeps an agent from starting meanwhile.
	switch run, err := rundir.Lock(o.runDir, log); {
	case err == nil:
		defer run.Close()
	case errors.Is(err, rundir.ErrLocked):
		return fmt.Errorf("%w; stop it first: delete its DaemonSet, or label the node so that the node selector does not match", err)
	case !errors.Is(err, fs.ErrNotExist):
		return err
	}
	var errs []error
	found := false
	report := func(done []string, err error) {
		for _, line := range done {
			fmt.Fprintln(out, line)
		}
		errs, found = append(errs, err), found || len(done) > 0
	}
	// The CNI configuration goes first, so that the runtime creates no new pod.
	if o.cniConfDir != "" {
		report(install.RemoveConflist(o.cniConfDir))
	}
	if o.cniBinDir != "" {
		report(install.Remove(o.cniSourceDir, o.cniBinDir))
	}
	report(veth.Cleanup(o.procSys))
	report(recorder.RestoreSysctls(o.runDir, o.procSys))
	report(felix.Cleanup(ctx, log, o.procSys))
	if o.datastore == kubernetes {
		report(clearNode(ctx, o))
	} else if dir, _, err := o.folder(); err == nil {
		report(nil, source.Withdraw(dir, o.nodeName))
	}
	for _, dir := range []string{o.stateDir, o.runDir} {
		removed, err := rundir.Remove(dir)
		if errs = append(errs, err); removed {
			report([]string{"directory " + dir + " removed"}, nil)
		}
	}
	if !found {
		fmt.Fprintln(out, "nothing of Causeway's was found")
	}
	return errors.Join(errs...)
}

// clearNode removes Causeway's annotations and condition from the Node object.
func clearNode(ctx context.Context, o options) ([]string, error) {
	clients, err := o.clients()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	return node.Clear(ctx, clients, o.nodeName)
}
