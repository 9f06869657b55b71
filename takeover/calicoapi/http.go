package calicoapi

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	utiljson "k8s.io/apimachinery/pkg/util/json"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/calico/takeover/convert"
)

// maxErrorBody limits how much of an error response is read.
const maxErrorBody = 1 << 20

// refusal is an error response of the API server or of a proxy. The client receives it.
type refusal struct {
	code   int
	header http.Header
	body   []byte
	status *metav1.Status // nil if the body is no Status
}

func (e *refusal) Error() string { return fmt.Sprintf("HTTP status %d: %s", e.code, e.body) }

// readRefusal reads an error response. A Status gets our API group, by which ipam/kube recognises a missing block.
func readRefusal(resp *http.Response) error {
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxErrorBody))
	if err != nil {
		return err
	}
	e := &refusal{code: resp.StatusCode, header: resp.Header.Clone(), body: body}
	e.header.Del("Content-Length")
	var status metav1.Status
	if json.Unmarshal(body, &status) == nil && status.Kind == "Status" {
		if status.Details != nil && status.Details.Group == convert.Stored.Group {
			status.Details.Group = v3.GroupName
		}
		e.status = &status
		if e.body, err = json.Marshal(status); err != nil {
			return err
		}
	}
	return e
}

// isNotFound reports whether err is a response with status 404, whatever its cause.
func isNotFound(err error) bool {
	var e *refusal
	return errors.As(err, &e) && e.code == http.StatusNotFound
}

// objectMissing reports whether the API server has responded that the request's object does not exist.
func (r *request) objectMissing(err error) bool {
	var e *refusal
	return errors.As(err, &e) && e.code == http.StatusNotFound && e.status != nil && e.status.Details != nil && e.status.Details.Name == r.name
}

func (r *request) resource() schema.GroupResource {
	return schema.GroupResource{Group: v3.GroupName, Resource: r.kind.Resource}
}

// storedPath returns the URL path of the request's collection or object in Calico's API group.
func (r *request) storedPath() string {
	scope := ""
	if r.namespace != "" {
		scope = "namespaces/" + r.namespace
	}
	return path.Join(r.group, scope, r.kind.CalicoResource, r.name)
}

// send sends a request with the credentials and the context of the client's request. It returns the body of a
// successful response, which the caller closes.
func (r *request) send(method, path string, query url.Values, body []byte) (io.ReadCloser, error) {
	to := *r.http.URL
	to.Path, to.RawPath, to.RawQuery = path, "", query.Encode()
	req, err := http.NewRequestWithContext(r.http.Context(), method, to.String(), bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header = r.http.Header.Clone()
	req.Header.Set("Accept", runtime.ContentTypeJSON)
	if method != http.MethodPatch {
		req.Header.Set("Content-Type", runtime.ContentTypeJSON)
	}
	resp, err := r.next.RoundTrip(req)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode < http.StatusOK || resp.StatusCode >= http.StatusMultipleChoices {
		return nil, readRefusal(resp)
	}
	return resp.Body, nil
}

// call is send for a response that is one object.
func (r *request) call(method, path string, query url.Values, body []byte) (*unstructured.Unstructured, error) {
	resp, err := r.send(method, path, query, body)
	if err != nil {
		return nil, err
	}
	defer resp.Close()
	data, err := io.ReadAll(resp)
	if err != nil {
		return nil, err
	}
	return decode(data)
}

// decode keeps integers exact. Sequence numbers of blocks do not fit a float64.
func decode(data []byte) (*unstructured.Unstructured, error) {
	o := &unstructured.Unstructured{}
	if err := utiljson.Unmarshal(data, &o.Object); err != nil {
		return nil, err
	}
	if o.Object == nil {
		return nil, errors.New("null where an object is expected")
	}
	return o, nil
}

// body reads the body of the client's request.
func (r *request) body() ([]byte, error) {
	if r.http.Body == nil {
		return nil, nil
	}
	return io.ReadAll(r.http.Body)
}

func (r *request) respond(code int, body io.ReadCloser) *http.Response {
	return &http.Response{
		StatusCode: code, Status: fmt.Sprint(code, " ", http.StatusText(code)), Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1,
		Header: http.Header{"Content-Type": {runtime.ContentTypeJSON}}, Body: body, ContentLength: -1, Request: r.http,
	}
}

func (r *request) respondJSON(code int, value any) (*http.Response, error) {
	data, err := json.Marshal(value)
	if err != nil {
		return nil, err
	}
	return r.respond(code, io.NopCloser(bytes.NewReader(data))), nil
}

// fail returns the response for a refusal or an API error. Any other error stays a failed request.
func (r *request) fail(err error) (*http.Response, error) {
	if refused, ok := errors.AsType[*refusal](err); ok {
		resp := r.respond(refused.code, io.NopCloser(bytes.NewReader(refused.body)))
		resp.Header = refused.header
		return resp, nil
	}
	if own, ok := errors.AsType[*apierrors.StatusError](err); ok {
		return r.respondJSON(cmp.Or(int(own.ErrStatus.Code), http.StatusInternalServerError), statusOf(own))
	}
	return nil, err
}

func statusOf(err *apierrors.StatusError) metav1.Status {
	status := err.ErrStatus
	status.TypeMeta = metav1.TypeMeta{APIVersion: "v1", Kind: "Status"}
	return status
}
