package recorder

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/causeway-net/causeway/flows"
	"github.com/causeway-net/causeway/flows/store"
	"github.com/causeway-net/causeway/flows/table"
)

const (
	maxQueries   = 2
	maxFollowers = 16
	// followQueue is the number of segments by which a follower may fall behind before its response is aborted.
	followQueue  = 8
	writeTimeout = 10 * time.Second
)

var errFollowers = fmt.Errorf("%d clients already follow this node's flows: end one of them", maxFollowers)

// ServeHTTP serves flows.Path. It aborts a response that it cannot complete.
func (r *Recorder) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	v := req.URL.Query()
	q := store.Query{NoRows: v.Get("rows") == "false", Namespace: v.Get("namespace")}
	if v.Has("since") {
		since, err := time.ParseDuration(v.Get("since"))
		if err != nil || since < 0 {
			http.Error(w, fmt.Sprintf("since is %q; must be a duration such as 30m", v.Get("since")), http.StatusBadRequest)
			return
		}
		q.Since = flows.MillisOf(time.Now().Add(-min(since, flows.Retention)))
	}
	control := http.NewResponseController(w)
	send := func(s *flows.Segment) error {
		s.Node = r.cfg.Node
		_ = control.SetWriteDeadline(time.Now().Add(writeTimeout)) // the write reports a closed connection
		_, err := w.Write(s.Line())
		return errors.Join(err, control.Flush())
	}
	var follower chan *flows.Segment
	s := r.session.Load()
	if s != nil && v.Get("follow") == "true" {
		follower = make(chan *flows.Segment, followQueue)
		defer s.unfollow(follower)
	}
	err := r.sendHistory(req.Context(), s, q, follower, send)
	if errors.Is(err, errFollowers) {
		http.Error(w, err.Error(), http.StatusUnprocessableEntity)
		return
	}
	q.Since = 0 // a follower gets all new rows
	for err == nil && follower != nil {
		select {
		case <-req.Context().Done():
			return
		case segment, ok := <-follower:
			if ok {
				err = send(q.Filter(segment))
			} else {
				err = errStopped
			}
		}
	}
	if err != nil {
		panic(http.ErrAbortHandler)
	}
}

// sendHistory sends the segments until now. The follower, if any, receives all later rows. s may be nil.
func (r *Recorder) sendHistory(ctx context.Context, s *session, q store.Query, follower chan *flows.Segment, send func(*flows.Segment) error) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case r.queries <- struct{}{}:
		defer func() { <-r.queries }()
	}
	now := millis()
	if q.Since == 0 {
		q.Since, q.NoRows = now, true
	}
	if s != nil {
		if !q.NoRows {
			s.dumpIfCheap(context.WithoutCancel(ctx))
		}
		view, err := s.view(follower)
		if err == nil {
			return view.Read(q, send)
		}
		if follower != nil || !errors.Is(err, errStopped) {
			return err
		}
		now = millis() // the session has just ended, and the store has its records
	}
	idle := &flows.Segment{From: now, To: now, Gaps: []flows.Gap{{Kind: flows.NotRecording, Detail: r.inactive()}}}
	if settings, history := r.settings.Load(), r.store.Load(); settings != nil && !settings.Enabled {
		idle.Gaps[0] = flows.Gap{Kind: flows.Disabled}
	} else if history != nil {
		return history.View(idle).Read(q, send)
	}
	return send(idle)
}

// view returns all records until now, and adds the follower in the same step.
func (s *session) view(follower chan *flows.Segment) (store.View, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.receive()
	if s.err != nil {
		return store.View{}, s.err
	}
	if follower != nil {
		if len(s.followers) == maxFollowers {
			return store.View{}, errFollowers
		}
		if s.recent.Table == nil {
			s.recent = period{s.current.Next(), millis()}
		} else if s.recent.Len() > 0 {
			s.publish()
		}
		s.followers[follower] = struct{}{}
	}
	return s.store.View(s.segment(s.current, millis())), nil
}

// publish sends the recent period to the followers. s.mu must be held.
func (s *session) publish() {
	if s.recent.Table == nil {
		return
	}
	segment := s.segment(s.recent, millis())
	s.recent = period{table.New(), segment.To}
	s.recent.SetPools(s.settings().pools)
	for f := range s.followers {
		select {
		case f <- segment:
		default:
			s.dropFollower(f)
		}
	}
}

func (s *session) dropFollower(f chan *flows.Segment) {
	delete(s.followers, f)
	close(f)
}

func (s *session) unfollow(f chan *flows.Segment) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.followers, f)
	if len(s.followers) == 0 {
		s.recent = period{}
	}
}
