package egressresolver

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/causeway-net/causeway/internal/match/selector"
)

// The annotations of pods and namespaces. The names are Calico Enterprise's.
const (
	AnnotationPrefix            = "egress.projectcalico.org/"
	AnnotationSelector          = AnnotationPrefix + "selector"
	AnnotationNamespaceSelector = AnnotationPrefix + "namespaceSelector"
	AnnotationMaxNextHops       = AnnotationPrefix + "maxNextHops"
	AnnotationPolicy            = AnnotationPrefix + "egressGatewayPolicy"

	// annotationMaintenance is the prefix of the annotations that Calico Enterprise writes to its clients.
	annotationMaintenance = AnnotationPrefix + "gatewayMaintenance"
)

// maxSelector limits the length of a selector in bytes, as the CRDs do. An annotation can have 256 KiB.
const maxSelector = 1024

// Selection holds the egress annotations of one object. Its zero value means that the object has none.
type Selection struct {
	selector, namespaceSelector, maxNextHops, policy string
	// stray is the first annotation with the prefix that is unknown or empty.
	stray string
}

// ReadSelection returns the egress annotations among annotations.
func ReadSelection(annotations map[string]string) (s Selection) {
	for key, value := range annotations {
		if !strings.HasPrefix(key, AnnotationPrefix) || strings.HasPrefix(key, annotationMaintenance) {
			continue
		}
		if field := s.fields()[key]; field != nil && strings.TrimSpace(value) != "" {
			*field = strings.TrimSpace(value)
		} else if s.stray == "" || key < s.stray {
			s.stray = key
		}
	}
	return s
}

func (s *Selection) fields() map[string]*string {
	return map[string]*string{
		AnnotationSelector: &s.selector, AnnotationNamespaceSelector: &s.namespaceSelector,
		AnnotationMaxNextHops: &s.maxNextHops, AnnotationPolicy: &s.policy,
	}
}

// deciding returns the annotation that selects the gateways, or "". A policy overrides the selectors.
func (s Selection) deciding() string {
	switch {
	case s.policy != "":
		return AnnotationPolicy
	case s.selector != "":
		return AnnotationSelector
	case s.namespaceSelector != "":
		return AnnotationNamespaceSelector
	}
	return ""
}

// fault is a problem of one annotation.
type fault struct{ annotation, message string }

// rule converts the selectors. A missing selector matches all gateways.
func (s Selection) rule() (Rule, fault) {
	out := Rule{To: Everywhere}
	if _, err := strconv.ParseUint(s.maxNextHops, 10, 31); s.maxNextHops != "" && err != nil {
		return out, fault{AnnotationMaxNextHops, fmt.Sprintf("is %.40q; must be a number from 0 to 2147483647", s.maxNextHops)}
	}
	gateways, bad := parseSelector(AnnotationSelector, s.selector)
	if gateways == nil {
		return out, bad
	}
	out.Gateways = gateways
	if s.namespaceSelector != "" {
		namespaces, bad := parseSelector(AnnotationNamespaceSelector, s.namespaceSelector)
		if namespaces == nil {
			return out, bad
		}
		out.Namespaces = namespaces
	}
	return out, fault{}
}

func parseSelector(annotation, text string) (*selector.Selector, fault) {
	if len(text) > maxSelector {
		return nil, fault{annotation, fmt.Sprintf("has %d characters; at most %d are allowed", len(text), maxSelector)}
	}
	sel, err := selector.Parse(text)
	if err != nil {
		return nil, fault{annotation, fmt.Sprintf(`%v; write a selector such as "egress-code == 'red'"`, err)}
	}
	return sel, fault{}
}

// unused returns the annotations that have no effect.
func (s Selection) unused() (out []fault) {
	switch {
	case s.stray == "":
	case s.fields()[s.stray] != nil:
		out = append(out, fault{s.stray, "is empty, so it is ignored; set a value, or remove it"})
	default:
		out = append(out, fault{s.stray, "is not known; use one of " + strings.Join(slices.Sorted(maps.Keys(s.fields())), ", ")})
	}
	switch by := s.deciding(); {
	case by == "" && s.maxNextHops != "":
		out = append(out, fault{AnnotationMaxNextHops, "is ignored without " + AnnotationSelector + " on the same object; add that, or remove this annotation"})
	case by == AnnotationPolicy:
		if s.policy = ""; s.deciding() != "" {
			out = append(out, fault{s.deciding(), "is ignored, because " + AnnotationPolicy + " overrides it; remove one of them"})
		}
	}
	return out
}
