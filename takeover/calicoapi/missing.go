package calicoapi

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/watch"
)

// This file presents a kind that this version of Calico lacks as an empty collection. Status 404 alone does not prove
// that the CRD is missing: a starting API server and a proxy send it too. Discovery must confirm it (I2, I4).

const (
	// emptyVersion is the resourceVersion of a collection without a CRD. It is older than that of any stored object.
	emptyVersion = "1"
	// crdPollInterval is how often a watch checks whether an upgrade of Calico has added the CRD.
	crdPollInterval = time.Minute
	// defaultWatchTimeout is the API server's default for --min-request-timeout.
	defaultWatchTimeout = 30 * time.Minute
)

var errNoCRD = errors.New("the CRD is not installed")

// open starts a list or a watch of the stored objects. It returns errNoCRD if Calico lacks an optional kind.
func (r *request) open() (body io.ReadCloser, err error) {
	if r.kind.CalicoResource != "" {
		body, err = r.send(http.MethodGet, r.storedPath(), r.storedQuery(), nil)
		if !r.kind.Optional || !isNotFound(err) {
			return body, err
		}
	}
	switch served, failure := r.served(); {
	case failure != nil:
		return nil, failure
	case served:
		return nil, err
	}
	return nil, errNoCRD
}

// served reports whether discovery lists the request's resource. It fails unless discovery lists Calico's IPPools.
func (r *request) served() (bool, error) {
	body, err := r.send(http.MethodGet, r.group, nil, nil)
	if err != nil {
		return false, err
	}
	defer body.Close()
	var list metav1.APIResourceList
	if err := json.NewDecoder(body).Decode(&list); err != nil {
		return false, err
	}
	has := func(name string) bool {
		return slices.ContainsFunc(list.APIResources, func(a metav1.APIResource) bool { return a.Name == name })
	}
	if !has("ippools") {
		return false, apierrors.NewServiceUnavailable("the API server does not serve the CRDs of Calico")
	}
	return has(r.kind.CalicoResource), nil
}

// watchEmpty responds to a watch of a kind without a CRD.
func (r *request) watchEmpty() (*http.Response, error) {
	query := r.http.URL.Query()
	timeout := defaultWatchTimeout
	if seconds, _ := strconv.Atoi(query.Get("timeoutSeconds")); seconds > 0 {
		timeout = time.Duration(seconds) * time.Second
	}
	closed := make(chan struct{})
	s := &emptyStream{request: r, end: time.Now().Add(timeout), closed: closed, stop: sync.OnceFunc(func() { close(closed) })}
	switch version := query.Get("resourceVersion"); {
	case query.Get("sendInitialEvents") == "true":
		bookmark := &unstructured.Unstructured{}
		bookmark.SetResourceVersion(emptyVersion)
		bookmark.SetAnnotations(map[string]string{metav1.InitialEventsAnnotationKey: "true"})
		if err := writeEvent(&s.out, watch.Bookmark, r.encodable(bookmark)); err != nil {
			return nil, err
		}
	case version != "" && version != "0" && version != emptyVersion:
		return nil, apierrors.NewResourceExpired("the CRD was deleted") // the client lists again, and drops its objects
	}
	return r.respond(http.StatusOK, s), nil
}

// emptyStream is the body of a watch without a CRD. It ends at the watch's timeout, or when the CRD appears.
type emptyStream struct {
	*request
	out    bytes.Buffer
	end    time.Time
	closed <-chan struct{}
	stop   func()
}

func (s *emptyStream) Read(p []byte) (int, error) {
	ctx := s.http.Context()
	for s.out.Len() == 0 {
		select {
		case <-ctx.Done():
			return 0, ctx.Err()
		case <-s.closed:
			return 0, io.EOF
		case <-time.After(min(time.Until(s.end), crdPollInterval)):
		}
		if !time.Now().Before(s.end) {
			return 0, io.EOF
		}
		if s.kind.CalicoResource == "" {
			continue
		}
		if served, _ := s.served(); served { // the other watches report an unreachable API server
			s.end = time.Now()
			if err := writeEvent(&s.out, watch.Error, statusOf(apierrors.NewResourceExpired("the CRD was installed"))); err != nil {
				return 0, err
			}
		}
	}
	return s.out.Read(p)
}

func (s *emptyStream) Close() error {
	s.stop()
	return nil
}
