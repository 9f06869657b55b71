package calicoapi

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"net/http"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/watch"
)

func (r *request) watch() (*http.Response, error) {
	body, err := r.open()
	if errors.Is(err, errNoCRD) {
		return r.watchEmpty()
	}
	if err != nil {
		return nil, err
	}
	return r.respond(http.StatusOK, &eventStream{request: r, Closer: body, in: json.NewDecoder(body), selected: map[string]bool{}}), nil
}

// eventStream is the body of a watch response. It translates the API server's events as the client reads.
type eventStream struct {
	*request
	io.Closer
	in  *json.Decoder
	out bytes.Buffer
	// selected records, by namespace and name, whether the client has an object. It lacks the objects that have had no
	// event in this watch.
	selected map[string]bool
}

func (s *eventStream) Read(p []byte) (int, error) {
	for s.out.Len() == 0 {
		if err := s.translateNext(); err != nil {
			return 0, err
		}
	}
	return s.out.Read(p)
}

// translateNext reads one event, and writes up to two.
func (s *eventStream) translateNext() error {
	var event struct {
		Type   watch.EventType `json:"type"`
		Object json.RawMessage `json:"object"`
	}
	if err := s.in.Decode(&event); err != nil {
		return err
	}
	if event.Type == watch.Error {
		return writeEvent(&s.out, event.Type, event.Object)
	}
	o, err := decode(event.Object)
	if err != nil {
		return err
	}
	implied := s.implied(o.GetResourceVersion())
	switch {
	case event.Type == watch.Bookmark:
		if implied != nil && o.GetAnnotations()[metav1.InitialEventsAnnotationKey] != "" {
			if _, stored := s.selected[keyOf(implied)]; !stored {
				err = s.filter(watch.Added, implied)
			}
		}
		return errors.Join(err, writeEvent(&s.out, event.Type, s.encodable(o)))
	case event.Type == watch.Deleted && implied != nil && o.GetName() == implied.GetName():
		return s.filter(watch.Modified, implied)
	}
	s.present(o)
	return s.filter(event.Type, o)
}

// filter writes the event that the API server would send for the client's selectors. If the previous version of a
// modified object is unknown, the client gets MODIFIED or DELETED. Reflectors accept both for an object that they lack.
func (s *eventStream) filter(change watch.EventType, o *unstructured.Unstructured) error {
	key := keyOf(o)
	was, known := s.selected[key]
	if !known {
		was = change != watch.Added
	}
	now := change != watch.Deleted && s.selects(o)
	s.selected[key] = now
	if change == watch.Deleted {
		delete(s.selected, key)
	}
	switch {
	case now && was:
		change = watch.Modified
	case now:
		change = watch.Added
	case was:
		change = watch.Deleted
	default:
		return nil
	}
	return writeEvent(&s.out, change, s.encodable(o))
}

func keyOf(o *unstructured.Unstructured) string { return o.GetNamespace() + "/" + o.GetName() }

func writeEvent(w io.Writer, change watch.EventType, object any) error {
	return json.NewEncoder(w).Encode(map[string]any{"type": change, "object": object})
}
