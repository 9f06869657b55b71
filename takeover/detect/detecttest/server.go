// Package detecttest has clusters with Calico as each installer leaves them, and a read-only API server for them.
package detecttest

import (
	"embed"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"testing"

	authorizationv1 "k8s.io/api/authorization/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/yaml"
)

//go:embed *.yaml
var fixtures embed.FS

// Fixture returns the concatenated YAML files of this package. A cluster is "cluster" and one of the installers "manifest",
// "operator", "kubespray" and "rke2". "objects" adds an object of each kind.
func Fixture(t testing.TB, names ...string) string {
	t.Helper()
	var all string
	for _, name := range names {
		text, err := fixtures.ReadFile(name + ".yaml")
		if err != nil {
			t.Fatal(err)
		}
		all += string(text) + "---\n"
	}
	return all
}

// Server is a fake API server. Set its fields before the first request. A resource without objects is served only if it is
// built into Kubernetes.
type Server struct {
	Config  *rest.Config
	Version string
	// Denied lists the missing rights, such as "list pods".
	Denied []string
	// Before is called before each read of a resource.
	Before func(resource string)

	t       testing.TB
	objects map[string][]*unstructured.Unstructured // by the path of their list
}

// NewServer serves the objects of a YAML stream. The test fails at a write, and at a list without a limit.
func NewServer(t testing.TB, manifests string) *Server {
	t.Helper()
	s := &Server{Version: "v1.34.3", Before: func(string) {}, t: t, objects: map[string][]*unstructured.Unstructured{}}
	for document := range strings.SplitSeq(manifests, "---\n") {
		data, err := yaml.YAMLToJSONStrict([]byte(document))
		if string(data) == "null" {
			continue
		}
		o := &unstructured.Unstructured{}
		if err == nil {
			err = o.UnmarshalJSON(data)
		}
		if err != nil {
			t.Fatalf("%v in\n%s", err, document)
		}
		s.Add(o)
	}
	server := httptest.NewServer(s)
	t.Cleanup(server.Close)
	s.Config = &rest.Config{Host: server.URL}
	return s
}

// Add adds an object.
func (s *Server) Add(o *unstructured.Unstructured) {
	resource, _ := meta.UnsafeGuessKindToResource(o.GroupVersionKind())
	if o.GetKind() == "NetworkAttachmentDefinition" {
		resource.Resource = "network-attachment-definitions"
	}
	path := "/apis/" + o.GetAPIVersion() + "/" + resource.Resource
	if resource.Group == "" {
		path = "/api/v1/" + resource.Resource
	}
	s.objects[path] = append(s.objects[path], o)
}

// DeletePod deletes the pods with this name.
func (s *Server) DeletePod(name string) {
	s.objects["/api/v1/pods"] = slices.DeleteFunc(s.objects["/api/v1/pods"], func(o *unstructured.Unstructured) bool { return o.GetName() == name })
}

func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	code, body := s.respond(r)
	if code != http.StatusOK {
		body = metav1.Status{
			TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "Status"}, Status: metav1.StatusFailure, Code: int32(code),
			Reason: metav1.StatusReason(strings.ReplaceAll(http.StatusText(code), " ", "")), Message: http.StatusText(code),
		}
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(code)
	_ = json.NewEncoder(w).Encode(body) // the client reports a broken response
}

const storedPath = "/apis/crd.projectcalico.org/v1"

func (s *Server) respond(r *http.Request) (int, any) {
	switch {
	case strings.HasSuffix(r.URL.Path, "/selfsubjectaccessreviews"):
		return s.review(r)
	case r.Method != http.MethodGet:
		s.t.Errorf("unexpected write: %s %s", r.Method, r.URL)
		return http.StatusMethodNotAllowed, nil
	case r.URL.Path == "/version":
		return http.StatusOK, map[string]string{"gitVersion": s.Version}
	case r.URL.Path == storedPath:
		var list metav1.APIResourceList
		for path := range s.objects {
			if name, ok := strings.CutPrefix(path, storedPath+"/"); ok {
				list.APIResources = append(list.APIResources, metav1.APIResource{Name: name}, metav1.APIResource{Name: name + "/status"})
			}
		}
		return http.StatusOK, list
	}
	parts, n := strings.Split(r.URL.Path, "/"), 4
	if parts[1] == "api" {
		n = 3
	}
	group, tail, namespace := strings.Join(parts[:n], "/"), parts[n:], ""
	if len(tail) > 2 && tail[0] == "namespaces" {
		namespace, tail = tail[1], tail[2:]
	}
	s.Before(tail[0])
	objects := s.objects[group+"/"+tail[0]]
	switch {
	case slices.Contains(s.Denied, "list "+tail[0]):
		return http.StatusForbidden, nil
	case len(tail) == 1:
		return s.list(r, group, objects)
	}
	for _, o := range objects {
		if o.GetName() == tail[1] && o.GetNamespace() == namespace {
			return http.StatusOK, o
		}
	}
	return http.StatusNotFound, nil
}

func (s *Server) list(r *http.Request, group string, objects []*unstructured.Unstructured) (int, any) {
	limit, err := strconv.Atoi(r.FormValue("limit"))
	if err != nil {
		s.t.Errorf("a list without a limit: %s", r.URL)
		return http.StatusBadRequest, nil
	}
	if len(objects) == 0 {
		if !slices.Contains([]string{"/api/v1", "/apis/apps/v1", "/apis/networking.k8s.io/v1"}, group) {
			return http.StatusNotFound, nil
		}
		return http.StatusOK, struct{}{}
	}
	from, _ := strconv.Atoi(r.FormValue("continue"))
	to, list := min(from+limit, len(objects)), metav1.ListMeta{}
	if to < len(objects) {
		list.Continue = strconv.Itoa(to)
	}
	return http.StatusOK, map[string]any{"apiVersion": objects[0].GetAPIVersion(), "kind": objects[0].GetKind() + "List", "metadata": list, "items": objects[from:to]}
}

func (s *Server) review(r *http.Request) (int, any) {
	var review authorizationv1.SelfSubjectAccessReview
	data, err := io.ReadAll(r.Body)
	if err == nil {
		_, _, err = scheme.Codecs.UniversalDeserializer().Decode(data, nil, &review)
	}
	if err != nil {
		return http.StatusBadRequest, nil
	}
	a := review.Spec.ResourceAttributes
	review.Status.Allowed = !slices.Contains(s.Denied, fmt.Sprint(a.Verb, " ", a.Resource))
	return http.StatusOK, review
}
