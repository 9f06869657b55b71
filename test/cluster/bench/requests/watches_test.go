package requests

import (
	"slices"
	"testing"
	"time"
)

func TestWatches(t *testing.T) {
	l := &Log{watches: map[string]Request{}}
	for _, line := range []string{
		`{"auditID":"a","verb":"watch","stage":"ResponseStarted","requestURI":"/api/v1/pods?timeoutSeconds=1"}`,
		`{"auditID":"b","verb":"watch","stage":"ResponseStarted","requestURI":"/api/v1/pods?timeoutSeconds=300&watch=true"}`,
		`{"auditID":"c","verb":"watch","stage":"ResponseStarted","requestURI":"/api/v1/pods?watch=true"}`,
		`{"auditID":"a","verb":"watch","stage":"ResponseComplete"}`,
		agentGet,
	} {
		if _, _, err := l.parse([]byte(line)); err != nil {
			t.Fatal(err)
		}
	}
	var got []time.Duration
	for _, w := range l.Watches() {
		got = append(got, w.WatchTimeout())
	}
	slices.Sort(got)
	if want := []time.Duration{5 * time.Minute, 45 * time.Minute}; !slices.Equal(got, want) {
		t.Errorf("timeouts of the open watches: got %v, want %v", got, want)
	}
}
