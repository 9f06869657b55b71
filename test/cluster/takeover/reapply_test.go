package takeover

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/yaml"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/restmapper"

	"github.com/causeway-net/causeway/internal/calico/takeover/convert"
	"github.com/causeway-net/causeway/test/cluster"
	"github.com/causeway-net/causeway/test/sandbox"
)

// withRemedy matches a refusal by Causeway: a reason, a semicolon and a remedy.
var withRemedy = regexp.MustCompile(`ValidatingAdmissionPolicy 'causeway-.* denied request: .+; .+`)

// kubectlError matches the beginning of each of kubectl's errors.
var kubectlError = regexp.MustCompile(`(?m)^(Error from server|error:|The \S+ "|resource mapping not found)`)

// reapply applies the cluster's files again: with kubectl, and then each object by a forced server-side apply, as GitOps
// tools do. Each object must take effect, or be refused with a remedy.
func (s *scenario) reapply(ctx context.Context) {
	for _, f := range s.files {
		s.log.action("kubectl apply of %s", f.Name)
		out, err := f.Kubectl(ctx, s.c, "apply")
		s.must(os.WriteFile(s.log.path("reapply-"+f.Name+".txt"), []byte(out), 0o644))
		if refusals := len(withRemedy.FindAllString(out, -1)); err != nil && refusals < max(1, len(kubectlError.FindAllString(out, -1))) {
			s.fail("%s: an error has no remedy: %.2000v", f.Name, err)
		}
		api, objects, refused := s.discover(), s.decode(f.YAML), 0
		for _, o := range objects {
			name := fmt.Sprintf("%s %s %s", o.GetAPIVersion(), o.GetKind(), o.GetName())
			switch err := api.apply(ctx, o); {
			case err == nil:
				if err := api.awaitEffect(ctx, o); err != nil {
					s.fail("%s was accepted, but %v", name, err)
				}
			case withRemedy.MatchString(err.Error()):
				refused++
				s.log.detail("%s: %v", name, err)
			default:
				s.fail("%s was refused without a remedy: %v", name, err)
			}
		}
		s.log.printf("%d of %d objects were refused with a remedy", refused, len(objects))
	}
	s.judge(ctx)
}

func (s *scenario) decode(text string) []*unstructured.Unstructured {
	var objects []*unstructured.Unstructured
	for decoder := yaml.NewYAMLToJSONDecoder(strings.NewReader(text)); ; {
		var o *unstructured.Unstructured
		err := decoder.Decode(&o)
		if errors.Is(err, io.EOF) {
			return objects
		}
		s.must(err)
		if o != nil {
			objects = append(objects, o)
		}
	}
}

// objectClient reads and writes objects of the kinds that were served at its creation.
type objectClient struct {
	client dynamic.Interface
	kinds  meta.RESTMapper
}

func (s *scenario) discover() objectClient {
	groups, err := restmapper.GetAPIGroupResources(s.client.Discovery())
	s.must(err)
	client, err := dynamic.NewForConfig(s.c.Config())
	s.must(err)
	return objectClient{client, restmapper.NewDiscoveryRESTMapper(groups)}
}

func (c objectClient) resource(o *unstructured.Unstructured) (dynamic.ResourceInterface, error) {
	kind := o.GroupVersionKind()
	m, err := c.kinds.RESTMapping(kind.GroupKind(), kind.Version)
	if err != nil {
		return nil, err
	}
	return c.client.Resource(m.Resource).Namespace(o.GetNamespace()), nil
}

func (c objectClient) apply(ctx context.Context, o *unstructured.Unstructured) error {
	r, err := c.resource(o)
	if err == nil {
		_, err = r.Apply(ctx, o.GetName(), o, metav1.ApplyOptions{FieldManager: "gitops", Force: true})
	}
	return err
}

func (c objectClient) get(ctx context.Context, o *unstructured.Unstructured) (*unstructured.Unstructured, error) {
	r, err := c.resource(o)
	if err != nil {
		return nil, err
	}
	return r.Get(ctx, o.GetName(), metav1.GetOptions{})
}

// awaitEffect checks an accepted object. The agents read projectcalico.org/v3, and Kubernetes acts on its own kinds.
func (c objectClient) awaitEffect(ctx context.Context, o *unstructured.Unstructured) (err error) {
	switch o.GroupVersionKind().Group {
	case "apps":
		return errors.New("it starts a part of Calico")
	case "operator.tigera.io":
		return errors.New("no operator reads it")
	case convert.Stored.Group:
		if o, err = convert.ToV3(o); err != nil {
			return err
		}
	case "projectcalico.org":
	default:
		return nil
	}
	return sandbox.Wait{Timeout: 10 * time.Second, Interval: 200 * time.Millisecond}.Poll(ctx, func() error {
		now, err := c.get(ctx, o)
		if err == nil && !includes(now.Object["spec"], o.Object["spec"]) {
			return fmt.Errorf("its spec in projectcalico.org/v3 is %v", now.Object["spec"])
		}
		return err
	})
}

// includes reports whether a JSON value has all fields of want. It may have defaults too, and may omit false.
func includes(have, want any) bool {
	switch want := want.(type) {
	case map[string]any:
		fields, _ := have.(map[string]any)
		for name, value := range want {
			if !includes(fields[name], value) {
				return false
			}
		}
		return true
	case []any:
		items, _ := have.([]any)
		return slices.EqualFunc(items, want, includes)
	}
	return have == want || have == nil && want == false
}

// causewayCRDs returns the UID and the generation of each CRD of Causeway's manifest.
func (s *scenario) causewayCRDs(ctx context.Context) string {
	root, err := cluster.Repository()
	s.must(err)
	manifest, err := os.ReadFile(filepath.Join(root, "deploy", "causeway.yaml"))
	s.must(err)
	api := s.discover()
	var lines []string
	for _, o := range s.decode(string(manifest)) {
		if o.GetKind() == "CustomResourceDefinition" {
			crd, err := api.get(ctx, o)
			s.must(err)
			lines = append(lines, fmt.Sprintf("%s %s %d", crd.GetName(), crd.GetUID(), crd.GetGeneration()))
		}
	}
	return strings.Join(lines, "\n")
}
