package fleet

import (
	"time"

	"k8s.io/client-go/rest"

	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
)

// Clients returns the clients of the cluster's API.
func (f *Fleet) Clients() *kubeapi.Clients { return f.clients }

// Timeout returns Config.Each.
func (f *Fleet) Timeout() time.Duration { return f.cfg.Each }

// RESTConfig returns the loaded kubeconfig, for commands that have their own clients.
func (f *Fleet) RESTConfig() *rest.Config { return rest.CopyConfig(f.rest) }
