package calicov1

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/client-go/metadata"
)

// HelmRole is the ClusterRole that reads Secrets, and the name of its RoleBindings.
const HelmRole = Name + "-helm"

// NewestRevision returns the metadata of a release's newest Secret, or nil (Helm's pkg/storage/driver/secrets.go). It
// fails at the first namespace that it may not read, because a later one can have an outdated or forged release.
func (id ReleaseID) NewestRevision(ctx context.Context, client metadata.Interface) (*metav1.PartialObjectMetadata, error) {
	selector, invalid := labels.ValidatedSelectorFromSet(labels.Set{"owner": "helm", "name": id.Name})
	for _, namespace := range id.Storage {
		if invalid != nil || len(validation.IsDNS1123Label(namespace)) > 0 {
			continue // Helm has not written these annotations
		}
		secrets := client.Resource(corev1.SchemeGroupVersion.WithResource("secrets")).Namespace(namespace)
		list, err := secrets.List(ctx, metav1.ListOptions{LabelSelector: selector.String()})
		if err != nil {
			return nil, fmt.Errorf("find the Helm release %s: %w", id, err)
		}
		if len(list.Items) > 0 {
			return new(slices.MaxFunc(list.Items, func(a, b metav1.PartialObjectMetadata) int { return cmp.Compare(versionOf(a), versionOf(b)) })), nil
		}
	}
	return nil, nil
}

func versionOf(secret metav1.PartialObjectMetadata) int {
	version, _ := strconv.Atoi(secret.Labels["version"]) // an invalid one is the oldest
	return version
}

// ReleaseNamespaces returns the sorted namespaces whose Secrets the copier must read to find the originals' releases.
// An annotation that names no stored release adds none.
func (s *Stored) ReleaseNamespaces(ctx context.Context) (namespaces []string, err error) {
	releases := map[string]ReleaseID{}
	for o, kept := range s.kept {
		if id := ReleaseOf(o); kept {
			releases[fmt.Sprint(id, id.Storage)] = id
		}
	}
	for _, id := range releases {
		revision, err := id.NewestRevision(ctx, s.client.Metadata)
		if err != nil {
			return nil, err
		}
		if revision != nil {
			searched := id.Storage[:slices.Index(id.Storage, revision.Namespace)+1]
			namespaces = append(namespaces, searched...)
		}
	}
	slices.Sort(namespaces)
	return slices.Compact(namespaces), nil
}
