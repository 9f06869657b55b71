package events

import (
	"errors"
	"io"
	"log/slog"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/rest"

	"github.com/causeway-net/causeway/internal/datastore/kubeapi/builtin"
)

// server records each request as its method and the count of its series.
type server struct {
	mu       sync.Mutex
	statuses []int // of the next responses; 0 means none
	requests []string
}

func (s *server) RoundTrip(r *http.Request) (*http.Response, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	body, _ := io.ReadAll(r.Body)
	s.requests = append(s.requests, r.Method+string(regexp.MustCompile(`"count":\d+`).Find(body)))
	status := http.StatusOK
	if len(s.statuses) > 0 {
		status = s.statuses[0]
		s.statuses = s.statuses[1:]
	}
	if status == 0 {
		return nil, errors.New("unreachable")
	}
	header := http.Header{"Content-Type": {"application/json"}}
	return &http.Response{StatusCode: status, Header: header, Body: io.NopCloser(strings.NewReader("{}"))}, nil
}

func TestSeries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &server{}
		client, err := builtin.New(&rest.Config{Host: "api", ContentConfig: rest.ContentConfig{ContentType: "application/json"}}, &http.Client{Transport: s})
		if err != nil {
			t.Fatal(err)
		}
		r := New(client, slog.New(slog.NewTextHandler(t.Output(), nil)), "test")
		go r.Run(t.Context())
		for _, step := range []struct {
			name     string
			events   int
			statuses []int
			wait     time.Duration
			want     []string
		}{
			{"an unreachable server", 1, []int{0, 0}, time.Minute, []string{"POST", "POST", "POST"}},
			{"repetitions", 5, nil, time.Minute, []string{`PATCH"count":2`}},
			{"the event has expired", 0, []int{http.StatusNotFound}, seriesTime, []string{`PATCH"count":6`, `POST"count":6`}},
			{"the series ends", 0, nil, 2 * seriesTime, nil},
			{"a refusal", 1, []int{http.StatusForbidden}, time.Hour, []string{"POST"}},
		} {
			s.mu.Lock()
			s.statuses, s.requests = step.statuses, nil
			s.mu.Unlock()
			for range step.events {
				r.Record(corev1.ObjectReference{Kind: "Node", Name: "a"}, corev1.EventTypeWarning, "Reason", "Action", "note")
			}
			time.Sleep(step.wait)
			s.mu.Lock()
			if !slices.Equal(s.requests, step.want) {
				t.Errorf("%s: %q, want %q", step.name, s.requests, step.want)
			}
			s.mu.Unlock()
		}
	})
}

func TestNote(t *testing.T) {
	if got := Note(strings.Repeat("ä", maxNote)); got != strings.Repeat("ä", 510)+"..." {
		t.Errorf("%d bytes: %s", len(got), got)
	}
}
