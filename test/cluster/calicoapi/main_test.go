// Package calicoapi_test runs the agent's datastore clients on Calico's objects in a real API server.
package calicoapi_test

import (
	"context"
	"log/slog"
	"sync"
	"testing"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"

	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/internal/calico/takeover/convert"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/takeover/calicoapi"
	"github.com/causeway-net/causeway/test/cluster/apiserver"
	"github.com/causeway-net/causeway/test/cluster/calicocrd"
	"github.com/causeway-net/causeway/test/sandbox"
)

var (
	config *rest.Config
	quiet  = slog.New(slog.DiscardHandler)
	poll   = sandbox.Wait{Timeout: time.Minute, Interval: 20 * time.Millisecond}
)

func TestMain(m *testing.M) {
	apiserver.Main(m, func(c *rest.Config) {
		config = rest.CopyConfig(c)
		config.QPS = -1
	})
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// install26 installs the CRDs of Calico 3.26. Only TestSource adds newer ones.
var install26 = sync.OnceValue(func() error { return calicocrd.Install(context.Background(), config, 26) })

// stored returns a client of a resource of crd.projectcalico.org.
func stored(resource string) dynamic.NamespaceableResourceInterface {
	return dynamic.NewForConfigOrDie(config).Resource(convert.Stored.WithResource(resource))
}

// reset deletes Calico's objects of the cluster-scoped resources.
func reset(t *testing.T, resources ...string) {
	t.Helper()
	check(t, install26())
	for _, resource := range resources {
		if err := stored(resource).DeleteCollection(t.Context(), metav1.DeleteOptions{}, metav1.ListOptions{}); !apierrors.IsNotFound(err) {
			check(t, err)
		}
	}
}

func apply(t *testing.T, manifests string) {
	t.Helper()
	_, err := apiserver.ApplyYAML(t.Context(), config, []byte(manifests))
	check(t, err)
}

func clients(t testing.TB, c takeover.Calico) *kubeapi.Clients {
	t.Helper()
	out, err := calicoapi.Clients(config, c)
	check(t, err)
	return out
}

// run runs a task until the test ends.
func run(t *testing.T, task func(context.Context) error) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- task(ctx) }()
	t.Cleanup(func() {
		cancel()
		check(t, <-done)
	})
}
