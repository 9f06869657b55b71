package requests

import (
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
)

// defaultWatchTimeout is the mean of kube-apiserver's random timeout, which is one to two times --min-request-timeout.
const defaultWatchTimeout = 45 * time.Minute

// Watches returns the watches that began after Open, and had not ended at the last Next.
func (l *Log) Watches() []Request { return slices.Collect(maps.Values(l.watches)) }

// WatchTimeout returns the time after which the API server ends a watch, so that the client must renew it.
func (r Request) WatchTimeout() time.Duration {
	_, query, _ := strings.Cut(r.URI, "?")
	values, _ := url.ParseQuery(query) // the server also skips malformed parameters
	if seconds, err := strconv.Atoi(values.Get("timeoutSeconds")); err == nil && seconds > 0 {
		return time.Duration(seconds) * time.Second
	}
	return defaultWatchTimeout
}
