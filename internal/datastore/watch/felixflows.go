package watch

import (
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// These parsers never reject the object, so that a mistake in flow records does not discard its other settings.

func parseLocalReporter(c *checker, path string, text *string) (bool, bool) {
	enabled := strings.EqualFold(*text, "Enabled")
	valid := enabled || strings.EqualFold(*text, "Disabled")
	if !valid && *text != "" {
		c.ignored(path, "is %q; must be Enabled or Disabled", *text)
	}
	return enabled, valid
}

// parseGoldmaneServer reports whether a server is set. Felix reads "none" as an empty value.
func parseGoldmaneServer(_ *checker, _, text string) (bool, bool) {
	return !strings.EqualFold(text, "none"), true
}

func parseFlushInterval(c *checker, path string, d *metav1.Duration) (time.Duration, bool) {
	if d.Duration < time.Second || d.Duration > time.Hour {
		c.ignored(path, "is %v; must be from 1s to 1h", d.Duration)
		return 0, false
	}
	return d.Duration, true
}
