package fleet

import "k8s.io/client-go/rest"

// RESTConfig returns the loaded kubeconfig, for commands that have their own clients.
func (f *Fleet) RESTConfig() *rest.Config { return rest.CopyConfig(f.rest) }

// Namespace returns the agents' namespace.
func (f *Fleet) Namespace() string { return f.cfg.Namespace }
