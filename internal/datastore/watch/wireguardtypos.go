package watch

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/causeway-net/causeway/internal/text/spelling"
)

// An annotation has no schema, so a mistake in AnnotationWireGuardRequired would leave required mode off unnoticed.

// resemblesRequired reports whether a key has a name like that of AnnotationWireGuardRequired, with any prefix or none.
func resemblesRequired(key string) bool {
	_, name, _ := strings.Cut(AnnotationWireGuardRequired, "/")
	return spelling.Nearest(key[strings.LastIndexByte(key, '/')+1:], []string{name}) != ""
}

// felixAnnotationTypos reports the annotations and labels of a FelixConfiguration that seem to be meant for Causeway,
// and have no effect.
func (c *checker) felixAnnotationTypos(f metav1.Object) {
	prefix, _, _ := strings.Cut(AnnotationWireGuardRequired, "/")
	for _, key := range slices.Sorted(maps.Keys(f.GetAnnotations())) {
		switch {
		case key == AnnotationWireGuardRequired:
		case strings.HasPrefix(key, prefix+"/calico-v1"): // takeover/calicov1 marks its copies with these
		case resemblesRequired(key):
			c.ignored(annotation(key), "is not known and has no effect; did you mean %q?", AnnotationWireGuardRequired)
		case strings.HasPrefix(strings.ToLower(key), prefix+"/"):
			c.ignored(annotation(key), "is not known and has no effect; the only annotation of a FelixConfiguration is %q", AnnotationWireGuardRequired)
		}
	}
	for _, key := range slices.Sorted(maps.Keys(f.GetLabels())) {
		if resemblesRequired(key) {
			c.ignored(fmt.Sprintf(".metadata.labels[%q]", key), "is a label and has no effect; did you mean the annotation %q?", AnnotationWireGuardRequired)
		}
	}
}

// misplacedRequired reports AnnotationWireGuardRequired on an object that is not a FelixConfiguration.
func (c *checker) misplacedRequired(obj metav1.Object) {
	if _, set := obj.GetAnnotations()[AnnotationWireGuardRequired]; set {
		c.ignored(annotation(AnnotationWireGuardRequired), `has no effect here; set it on the FelixConfiguration "default"`)
	}
}

// suggestBool returns the end of a message about a value that is neither "true" nor "false".
func suggestBool(value string) string {
	for want, words := range map[string][]string{"true": {"yes", "on", "1", "enabled", "required"}, "false": {"no", "off", "0", "disabled"}} {
		if slices.Contains(words, strings.ToLower(value)) || spelling.Nearest(value, []string{"true", "false"}) == want {
			return fmt.Sprintf("; did you mean %q?", want)
		}
	}
	return ""
}
