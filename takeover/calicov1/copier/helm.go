package copier

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/takeover/calicov1"
)

// A tenant can write a release's Secret, so these limit the copier's memory. The API server stores no larger document.
const maxRelease, maxDocument = 32 << 20, 2 << 20

var documentSeparator = regexp.MustCompile(`(?m)^---`)

// foundRelease returns the value for calicov1.Record.Release.
func (p pair) foundRelease(ctx context.Context, original, have *unstructured.Unstructured) (string, error) {
	id := calicov1.ReleaseOf(original)
	if id.Name == "" || calicov1.RecordOf(have).Release == id.String() {
		return id.String(), nil
	}
	revision, err := id.NewestRevision(ctx, p.client.Metadata)
	switch {
	case revision != nil:
		return id.String(), nil
	case apierrors.IsForbidden(err):
		return "", nil
	}
	return "", err
}

// readRelease reads the release of a copy. Helm stores a revision before it changes an object.
func (p pair) readRelease(ctx context.Context, have *unstructured.Unstructured) (calicov1.Release, error) {
	id := calicov1.ReleaseOf(have)
	revision, err := id.NewestRevision(ctx, p.client.Metadata)
	release := calicov1.Release{Name: id.String(), Forbidden: apierrors.IsForbidden(err), Found: revision != nil}
	if release.Forbidden {
		return release, nil
	}
	if revision == nil || slices.Contains([]string{"uninstalling", "uninstalled"}, revision.Labels["status"]) {
		return release, err
	}
	secret, err := p.client.Core.CoreV1().Secrets(revision.Namespace).Get(ctx, revision.Name, metav1.GetOptions{})
	if err == nil {
		release.Object, err = findObject(secret.Data["release"], have)
	}
	if err != nil {
		return release, fmt.Errorf("its copy stays until the Helm release in the Secret %s/%s can be read: %w", revision.Namespace, revision.Name, err)
	}
	return release, nil
}

// findObject returns the definition of a copy in projectcalico.org/v3, or nil. data is a revision: base64 of gzip of JSON.
func findObject(data []byte, have *unstructured.Unstructured) (*unstructured.Unstructured, error) {
	text, err := gzip.NewReader(base64.NewDecoder(base64.StdEncoding, bytes.NewReader(data)))
	if err != nil {
		return nil, err
	}
	var revision struct{ Namespace, Manifest string }
	if err := json.NewDecoder(io.LimitReader(text, maxRelease)).Decode(&revision); err != nil {
		return nil, err
	}
	if id := calicov1.ReleaseOf(have); revision.Namespace != id.Namespace {
		return nil, fmt.Errorf("it is a release of the namespace %q, and not %s", revision.Namespace, id)
	}
	for rest := revision.Manifest; rest != ""; {
		document := rest
		rest = ""
		if at := documentSeparator.FindStringIndex(document); at != nil {
			document, rest = document[:at[0]], document[at[1]:]
		}
		objects, err := parseObjects(document)
		if err != nil {
			return nil, err
		}
		for _, o := range objects {
			inNamespace := have.GetNamespace() == "" || have.GetNamespace() == cmp.Or(o.GetNamespace(), revision.Namespace)
			if inNamespace && o.GroupVersionKind() == have.GroupVersionKind() && o.GetName() == have.GetName() {
				return &o, nil
			}
		}
	}
	return nil, nil
}

// parseObjects returns the object of a YAML document, or the items of a list. It skips documents of other API groups.
func parseObjects(document string) ([]unstructured.Unstructured, error) {
	if !strings.Contains(document, v3.SchemeGroupVersion.String()) {
		return nil, nil
	}
	if len(document) > maxDocument {
		return nil, fmt.Errorf("a document has more than %d bytes", maxDocument)
	}
	var o unstructured.Unstructured
	if err := yaml.Unmarshal([]byte(document), &o.Object); err != nil {
		return nil, err
	}
	if !o.IsList() {
		return []unstructured.Unstructured{o}, nil
	}
	list, err := o.ToList()
	if err != nil {
		return nil, err
	}
	return list.Items, nil
}
