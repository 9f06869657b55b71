package status

import (
	"cmp"
	"fmt"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/causeway-net/causeway/internal/text/plural"
)

var descMigrationPods = desc("migration_pods", "Local pods of virtual machines in a live migration, by the preference of their route: none, demoted, normal or elevated.", "route")

func collectMigrations(ch chan<- prometheus.Metric, migrations []Migration) {
	pods := map[string]float64{}
	for _, m := range migrations {
		pods[m.Route]++
	}
	for route, n := range pods {
		ch <- prometheus.MustNewConstMetric(descMigrationPods, prometheus.GaugeValue, n, route)
	}
}

func formatMigrations(st *Status) (out []string) {
	for _, m := range st.Migrations {
		text := fmt.Sprintf("%s/%s in pod %s: %s, route %s", m.Namespace, m.Machine, m.Pod, cmp.Or(m.Location, "location unknown"), m.Route)
		if m.OtherNode != "" {
			text += fmt.Sprintf("; other pod on %s, %s copied", m.OtherNode, plural.Count(m.Connections, "connection", "connections"))
		}
		out = append(out, text)
	}
	return out
}

// OwnerNote describes the owner of a pod's persistent addresses, given as KIND/NAME. It is "" for other pods.
func OwnerNote(owner string, standby bool) string {
	if standby {
		return owner + ", standby"
	}
	return owner
}

// OwnerCell returns OwnerNote as a further cell of a table's row, or "".
func OwnerCell(owner string, standby bool) string {
	if owner == "" {
		return ""
	}
	return "\t" + OwnerNote(owner, standby)
}
