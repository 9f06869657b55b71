package policy

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/causeway-net/causeway/internal/model"
)

// profile returns the namespace or service account behind a profile's name, or nil if it does not exist.
func (e *Engine) profile(name string) *labelled {
	var parent *labelled
	if namespace, ok := strings.CutPrefix(name, model.NamespaceProfilePrefix); ok {
		parent = e.parents.namespaces[namespace]
	} else if account, ok := strings.CutPrefix(name, model.AccountProfilePrefix); ok {
		namespace, name, _ := strings.Cut(account, ".")
		parent = e.parents.accounts[accountKey{namespace, name}]
	}
	if parent == nil || !parent.known {
		return nil
	}
	return parent
}

// profilesAllow reports whether a host endpoint's profiles allow the packets that no tier decides. The first profile with
// rules decides. That of a service account has none, and a missing one denies.
func (e *Engine) profilesAllow(profiles []string) bool {
	for _, name := range profiles {
		switch {
		case name == model.AllowProfile:
			return true
		case e.profile(name) == nil:
			return false
		case strings.HasPrefix(name, model.NamespaceProfilePrefix):
			return true
		}
	}
	return false
}

// MissingProfiles reports the profiles of local host endpoints whose namespace or service account does not exist. The
// result is valid only after those objects were read.
func (e *Engine) MissingProfiles() (out []model.Problem) {
	for _, m := range e.withProfiles {
		for i, name := range m.Profiles {
			owner := "namespace"
			if strings.HasPrefix(name, model.AccountProfilePrefix) {
				owner = "service account"
			} else if !strings.HasPrefix(name, model.NamespaceProfilePrefix) {
				continue // the validation reports unknown names
			}
			if m.Interface != "" && e.profile(name) == nil {
				out = append(out, model.Problem{
					Object: model.Object{Kind: "HostEndpoint", Name: m.ID.Name}, Field: fmt.Sprintf(".spec.profiles[%d]", i), Ignored: true,
					Message: fmt.Sprintf("is %q, whose %s does not exist, and therefore denies; create the %s or remove the profile", name, owner, owner),
				})
			}
		}
	}
	slices.SortStableFunc(out, func(a, b model.Problem) int { return strings.Compare(a.Object.Name, b.Object.Name) })
	return out
}

// inheritLabels returns an endpoint's labels with those of its profiles. Its own take precedence, and then the earlier
// profile's. It also records the endpoint for profileChanged.
func (e *Engine) inheritLabels(m *model.PolicyEndpoint) map[string]string {
	if !slices.ContainsFunc(m.Profiles, func(name string) bool { return name != model.AllowProfile }) {
		delete(e.withProfiles, m.ID)
		return m.Labels
	}
	kept := *m
	kept.Labels = maps.Clone(m.Labels)
	kept.Addresses = slices.Clone(m.Addresses)
	kept.Ports = slices.Clone(m.Ports)
	kept.Profiles = slices.Clone(m.Profiles)
	kept.OtherInterfaces = slices.Clone(m.OtherInterfaces)
	e.withProfiles[m.ID] = kept

	labels := map[string]string{}
	for _, name := range slices.Backward(m.Profiles) {
		if parent := e.profile(name); parent != nil {
			for _, l := range parent.labels {
				labels[l.key] = l.value
			}
		}
	}
	maps.Copy(labels, m.Labels)
	return labels
}

// profileChanged updates the endpoints that have a profile.
func (e *Engine) profileChanged(name string) {
	for _, m := range e.withProfiles {
		if slices.Contains(m.Profiles, name) {
			_ = e.SetEndpoint(m) // cannot fail: the endpoint was accepted before
		}
	}
}
