// Package calicoapi presents the objects of a running Calico, which are in crd.projectcalico.org/v1, as objects of
// projectcalico.org/v3. It translates HTTP requests below the Kubernetes clients, so that the agent and the controller
// use Calico's objects in place during a takeover.
//
// All kinds can be read. Only IPAMBlocks and the status of CalicoNodeStatuses can be written.
//
// Selectors are evaluated here, on whole objects: Calico's CRDs have no selectable fields, and Calico keeps labels in
// an annotation. Every watch of IPAMBlocks therefore receives all blocks from the API server.
package calicoapi

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/rest"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/internal/calico/takeover/convert"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
)

// oldestMinor is the oldest supported minor version of Calico 3. An unknown version is treated as this one.
const oldestMinor = 26

// Clients returns clients that present Calico's objects as Causeway's. Requests to other API groups are unchanged.
func Clients(cfg *rest.Config, c takeover.Calico) (*kubeapi.Clients, error) {
	minor := oldestMinor
	for c.AtLeast(minor + 1) {
		minor++
	}
	overrides := convert.NewOverrides(c)
	cfg = rest.CopyConfig(cfg)
	cfg.Wrap(func(next http.RoundTripper) http.RoundTripper {
		return &transport{next: next, minor: minor, overrides: overrides}
	})
	clients, err := kubeapi.New(cfg)
	if err != nil {
		return nil, err
	}
	clients.CalicoMinor = minor
	return clients, nil
}

type transport struct {
	next      http.RoundTripper
	minor     int
	overrides *convert.Overrides
}

// WrappedRoundTripper lets client-go close the idle connections of the underlying transport.
func (t *transport) WrappedRoundTripper() http.RoundTripper { return t.next }

// RoundTrip implements http.RoundTripper.
func (t *transport) RoundTrip(req *http.Request) (*http.Response, error) {
	root, path, ok := strings.Cut(req.URL.Path, "/apis/"+v3.SchemeGroupVersion.String()+"/")
	if !ok {
		return t.next.RoundTrip(req)
	}
	if req.Body != nil {
		defer req.Body.Close()
	}
	r := &request{transport: t, http: req, group: root + "/apis/" + convert.Stored.String()}
	err := r.parse(path)
	var resp *http.Response
	if err == nil {
		resp, err = r.serve()
	}
	if err != nil {
		return r.fail(err)
	}
	return resp, nil
}

// request is a request for a resource of projectcalico.org/v3.
type request struct {
	*transport
	http  *http.Request
	group string // the URL path of Calico's API group

	kind                         convert.Kind // has no CalicoResource if Calico lacks the kind
	namespace, name, subresource string
	labels                       labels.Selector
	fields                       fields.Selector
	metadataOnly                 bool // the client wants PartialObjectMetadata
}

// parse reads the selectors, and the URL path after the API version.
func (r *request) parse(path string) error {
	parts := strings.Split(path, "/")
	if len(parts) > 2 && parts[0] == "namespaces" {
		r.namespace, parts = parts[1], parts[2:]
	}
	parts = append(parts, "", "")
	r.kind.Resource, r.name, r.subresource = parts[0], parts[1], parts[2]
	if i := slices.IndexFunc(convert.Kinds, func(k convert.Kind) bool { return k.Resource == parts[0] }); i >= 0 {
		r.kind = convert.Kinds[i]
	} else if parts[0] == "bfdconfigurations" {
		r.kind.Kind, r.kind.Optional = v3.KindBFDConfiguration, true
	} else if parts[0] == convert.EgressPolicy.Resource {
		r.kind.Kind, r.kind.Optional = v3.KindEgressGatewayPolicy, true
	} else {
		return apierrors.NewNotFound(v3.SchemeGroupVersion.WithResource(parts[0]).GroupResource(), r.name)
	}
	r.metadataOnly = strings.Contains(r.http.Header.Get("Accept"), "as=PartialObjectMetadata")

	query := r.http.URL.Query()
	var err error
	if r.labels, err = labels.Parse(query.Get("labelSelector")); err == nil {
		r.fields, err = fields.ParseSelector(query.Get("fieldSelector"))
	}
	if err != nil {
		return apierrors.NewBadRequest(err.Error())
	}
	return nil
}

func (r *request) serve() (*http.Response, error) {
	method, block := r.http.Method, r.kind.Kind == v3.KindIPAMBlock
	switch {
	case method == http.MethodGet && r.name != "":
		return r.get()
	case method == http.MethodGet && r.http.URL.Query().Get("watch") == "true":
		return r.watch()
	case method == http.MethodGet:
		return r.list()
	case block && method == http.MethodPost:
		return r.createBlock()
	case block && method == http.MethodPut && r.name != "":
		return r.updateBlock()
	case block && method == http.MethodDelete && r.name != "":
		return r.deleteBlock()
	case r.kind.Kind == v3.KindCalicoNodeStatus && method == http.MethodPatch && r.subresource == "status":
		return r.patchStatus()
	}
	err := apierrors.NewMethodNotSupported(r.resource(), method)
	err.ErrStatus.Message = fmt.Sprintf("%s of %s is not supported before the takeover is finished, because Calico owns the objects", method, r.resource())
	return nil, err
}
