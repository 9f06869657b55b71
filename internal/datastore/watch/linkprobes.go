package watch

import (
	"strconv"
	"strings"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/model"
)

// These annotations on the BGPConfiguration "default" make the link probes continuous, and limit the left uplinks.
const (
	AnnotationLinkProbes        = "causeway-net.github.io/link-probes"
	AnnotationLinkProbesMaxLeft = "causeway-net.github.io/link-probes-max-left"
)

// linkProbes parses both annotations. An invalid value is skipped with a warning, and then no uplink is left.
func (c *checker) linkProbes(b *v3.BGPConfiguration) (out model.LinkProbes) {
	if !c.isDefault(b, AnnotationLinkProbes, AnnotationLinkProbesMaxLeft) {
		return out
	}
	switch mode := strings.TrimSpace(b.Annotations[AnnotationLinkProbes]); mode {
	case "", "off":
	case "report":
		out.Continuous = true
	case "leave":
		out = model.LinkProbes{Continuous: true, MaxLeft: model.DefaultMaxLeftUplinks}
	default:
		c.ignored(annotation(AnnotationLinkProbes), "is %.20q; must be report, leave or off", mode)
	}
	text := strings.TrimSpace(b.Annotations[AnnotationLinkProbesMaxLeft])
	limit, err := strconv.Atoi(text)
	switch field := annotation(AnnotationLinkProbesMaxLeft); {
	case text == "":
	case out.MaxLeft == 0:
		c.ignored(field, "has no effect; set the annotation link-probes to leave")
	case err != nil || limit < 1 || limit > model.MaxLeftUplinks:
		c.ignored(field, "is %.20q, so no uplink is left; must be a number from 1 to %d", text, model.MaxLeftUplinks)
		out.MaxLeft = 0
	default:
		out.MaxLeft = limit
	}
	return out
}
