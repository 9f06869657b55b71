package owner

import (
	"cmp"
	"maps"
	"slices"

	"github.com/causeway-net/causeway/internal/model"
)

// machine collects the evidence of where a virtual machine runs, for one of its pods.
type machine struct {
	pod      Pod
	owner    model.AddressOwner
	instance *instance // nil: deleted or replaced
	// migrations are keyed by UID. A finished one stays after its object is deleted.
	migrations map[string]migration
}

func newMachine(pod Pod, owner model.AddressOwner) *machine {
	return &machine{pod: pod, owner: owner, migrations: map[string]migration{}}
}

func (m *machine) String() string { return kindInstance + " " + m.pod.Namespace + "/" + m.owner.Name }

func (m *machine) merge(next migration) {
	old := m.migrations[next.uid]
	next.sourcePod = cmp.Or(next.sourcePod, old.sourcePod)
	next.targetPod = cmp.Or(next.targetPod, old.targetPod)
	next.progress = max(next.progress, old.progress)
	m.migrations[next.uid] = next
}

func (m *machine) setInstance(in *instance) {
	m.instance = in
	if in != nil && in.latest.uid != "" {
		m.merge(in.latest)
	}
}

// forgetRunning precedes a new list, because a migration may have ended in either way and been deleted meanwhile.
func (m *machine) forgetRunning() {
	maps.DeleteFunc(m.migrations, func(_ string, x migration) bool { return x.progress == running })
}

// deleted records the deletion of a migration's object. If the instance has the migration, the result appears there.
func (m *machine) deleted(uid string) {
	if m.instance == nil || m.instance.latest.uid != uid {
		m.merge(migration{uid: uid, progress: abandoned})
	}
}

func (m *machine) placement() model.Placement {
	p := model.Placement{Location: m.location()}
	for uid, x := range m.migrations {
		if x.progress == running {
			p.Migrations = append(p.Migrations, uid)
		}
	}
	slices.Sort(p.Migrations)
	// A pending migration counts too, because KubeVirt creates the target pod in that phase.
	if p.Location == model.LocationHere && len(p.Migrations) > 0 {
		p.Location = model.LocationLeaving
	}
	return p
}

// location relies on a guest entering a pod at most once, and leaving it at most once.
func (m *machine) location() model.Location {
	wasSource := false
	for _, x := range m.migrations {
		if x.sourcePod != m.pod.Name {
			continue
		}
		if x.progress.succeeded() {
			return model.LocationElsewhere
		}
		wasSource = true
	}
	arrival, known := m.migrations[m.owner.MigrationUID]
	switch {
	case known && arrival.progress == running:
		return model.LocationArriving
	case known && !arrival.progress.succeeded() && !wasSource:
		return model.LocationElsewhere
	case m.instance == nil:
		return model.LocationUnknown
	case m.leftNode():
		return model.LocationElsewhere
	case known, m.instance.node == m.pod.Node: // status.nodeName changes later than the arrival succeeds
		return model.LocationHere
	case m.instance.node != "" && (m.owner.MigrationUID == "" || !wasSource):
		return model.LocationElsewhere
	case m.owner.MigrationUID == "", wasSource:
		return model.LocationHere
	}
	return model.LocationUnknown
}

// leftNode reports whether the latest migration has left the pod's node without naming its source pod.
func (m *machine) leftNode() bool {
	latest := m.migrations[m.instance.latest.uid]
	return latest.sourcePod == "" && latest.sourceNode == m.pod.Node && latest.progress.succeeded()
}
