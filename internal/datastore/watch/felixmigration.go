package watch

import (
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/causeway-net/causeway/internal/model"
)

// These parsers never reject the object, because earlier releases accepted every value.

func parseElevatedPriority(c *checker, path string, priority *int) (int, bool) {
	// A route's LOCAL_PREF is FilterPriority minus its priority, and a demoted route has 1.
	const lowest = model.FilterPriority - 2
	if *priority < 1 || *priority > lowest {
		c.ignored(path, "is %d; must be 1 to %d, and below the normal route priority", *priority, lowest)
		return 0, false
	}
	return *priority, true
}

func parseConvergenceTime(c *checker, path string, d *metav1.Duration) (*time.Duration, bool) {
	value := d.Duration
	if value < 0 {
		c.ignored(path, "is %v; must not be negative", value)
		return nil, false
	}
	return &value, true
}
