package main

import (
	"fmt"
	"log/slog"
	"net/url"
	"os"
	"path/filepath"

	"k8s.io/client-go/rest"

	"github.com/causeway-net/causeway/cni-plugin/veth"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/datastore/watch/source"
	"github.com/causeway-net/causeway/internal/process/rundir"
	"github.com/causeway-net/causeway/ipam"
	ipamfile "github.com/causeway-net/causeway/ipam/file"
	ipamkube "github.com/causeway-net/causeway/ipam/kube"
)

// kubernetes is the --datastore that is the Kubernetes API.
const kubernetes = "kubernetes"

// datastore is the source of objects and the store of IPAM blocks: a directory, or the Kubernetes API.
type datastore struct {
	*source.Source
	ipam    ipam.Config      // the block store, and the intervals that suit it
	clients *kubeapi.Clients // nil for a directory
}

// openDatastore builds the source and the block store. It reads nothing yet.
func openDatastore(o options, log *slog.Logger, run *rundir.Dir) (d *datastore, err error) {
	d = new(datastore)
	cfg := source.Config{Log: log, Name: o.datastore, Node: o.nodeName, SecretNamespace: o.secretNamespace, RunDir: run, PodInterface: veth.PodHostName}
	cfg.CalicoNodes, cfg.StateDir = o.takeoverOpen(), o.stateDir
	if o.datastore == kubernetes {
		if d.clients, err = o.clients(); err != nil {
			return nil, err
		}
		cfg.Clients, d.ipam = d.clients, ipam.Config{Resync: ipamkube.Resync, SearchEvery: ipamkube.SearchEvery, Linger: ipamkube.Linger}
		d.ipam.Store, err = ipamkube.New(ipamkube.Config{Clients: d.clients, Node: o.nodeName, Log: log})
	} else {
		var shared bool
		if cfg.Dir, shared, err = o.folder(); err != nil {
			return nil, err
		}
		// A missing directory is not created, because it may be a mount that is not ready yet.
		if _, err := os.Stat(cfg.Dir); err != nil {
			return nil, fmt.Errorf("--datastore %s: %w; create or mount the directory first", o.datastore, err)
		}
		d.ipam.Private, cfg.Private = !shared, !shared
		d.ipam.Store, err = ipamfile.New(ipamfile.Config{Dir: cfg.Dir, Log: log, NeedsManifest: true})
	}
	if err != nil {
		return nil, err
	}
	d.Source, err = source.New(cfg)
	return d, err
}

// clients returns API clients with the agent's service account, or with the user of --kubeconfig.
func (o options) clients() (*kubeapi.Clients, error) {
	if o.supervised != nil {
		return o.supervised.Clients, nil
	}
	cfg, err := o.restConfig()
	if err != nil {
		return nil, err
	}
	return kubeapi.New(cfg)
}

func (o options) restConfig() (*rest.Config, error) {
	cfg, err := kubeapi.Load(o.kubeconfig, "causeway-agent/"+version)
	if err != nil {
		return nil, fmt.Errorf("--datastore %s: %w; outside a pod name a file with --kubeconfig", kubernetes, err)
	}
	cfg.Dial = kubeapi.Dial
	return cfg, nil
}

// folder reads --datastore.
func (o options) folder() (dir string, shared bool, err error) {
	u, err := url.Parse(o.datastore)
	if err != nil || u.Scheme != "file" || u.Host != "" || !filepath.IsAbs(u.Path) {
		return "", false, fmt.Errorf("--datastore %q: use kubernetes, file:///DIR, or file:///DIR?shared=true when several nodes share the directory", o.datastore)
	}
	for key, values := range u.Query() {
		switch {
		case key == "shared" && len(values) == 1 && (values[0] == "true" || values[0] == "false"):
			shared = values[0] == "true"
		default:
			return "", false, fmt.Errorf("--datastore %q: only shared=true or shared=false may follow the directory", o.datastore)
		}
	}
	return u.Path, shared, nil
}
