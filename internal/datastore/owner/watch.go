package owner

import (
	"context"
	"fmt"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/apimachinery/pkg/watch"

	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/model"
)

const (
	// retryInterval is the shortest time between two lists. Only the nodes of running migrations send them.
	retryInterval = 500 * time.Millisecond
	// watchLifetime limits how long a stalled watch goes unnoticed.
	watchLifetime = time.Minute
)

// WatchMachine calls changed with the placement of a pod's virtual machine, and again after each change, until ctx is
// cancelled. The first result without an error comes from a consistent read.
func WatchMachine(ctx context.Context, api *kubeapi.Clients, pod Pod, owner model.AddressOwner, changed func(model.Placement)) {
	m := newMachine(pod, owner)
	var last model.Placement
	reported := false
	report := func(p model.Placement) {
		same := p.Location == last.Location && slices.Equal(p.Migrations, last.Migrations) && (p.Err == nil) == (last.Err == nil)
		if (reported && same) || ctx.Err() != nil {
			return
		}
		last = p
		reported = true
		changed(p)
	}
	wait.JitterUntilWithContext(ctx, func(ctx context.Context) {
		if err := m.follow(ctx, api, report); err != nil {
			report(model.Placement{Location: last.Location, Migrations: last.Migrations, Err: err})
		}
	}, retryInterval, 1, false)
}

// follow lists and watches the machine's objects. It returns nil when a watch ends.
func (m *machine) follow(ctx context.Context, api *kubeapi.Clients, report func(model.Placement)) error {
	options, err := m.readMigrations(ctx, api)
	if err != nil {
		return err
	}
	if err := m.readInstance(ctx, api); err != nil {
		return err
	}
	report(m.placement())

	watching, cancel := context.WithTimeout(ctx, watchLifetime)
	defer cancel()
	migrationEvents, err := api.Dynamic.Resource(migrations).Namespace(m.pod.Namespace).Watch(watching, options)
	if err != nil {
		return fmt.Errorf("cannot watch the migrations of %s: %w", m, err)
	}
	defer migrationEvents.Stop()
	// These events only trigger a read. The watch begins with one, so no change is missed.
	instanceEvents, err := api.Metadata.Resource(instances).Namespace(m.pod.Namespace).
		Watch(watching, metav1.ListOptions{FieldSelector: "metadata.name=" + m.owner.Name, ResourceVersion: "0"})
	if err != nil {
		return fmt.Errorf("cannot watch %s: %w", m, err)
	}
	defer instanceEvents.Stop()

	for {
		var event watch.Event
		select {
		case event = <-migrationEvents.ResultChan():
		case event = <-instanceEvents.ResultChan():
		}
		if event.Object == nil || event.Type == watch.Error {
			return nil
		}
		obj, isMigration := event.Object.(*unstructured.Unstructured)
		if isMigration && !m.setMigration(obj) {
			continue
		}
		if err := m.readInstance(ctx, api); err != nil {
			return err
		}
		if isMigration && event.Type == watch.Deleted {
			m.deleted(string(obj.GetUID()))
		}
		report(m.placement())
	}
}
