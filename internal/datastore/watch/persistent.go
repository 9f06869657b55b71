package watch

import (
	"strconv"
	"strings"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/model"
)

// persistence reads a pool's annotations for persistent addresses. An invalid value is reported, and the default applies.
func (c *checker) persistence(p *v3.IPPool, out *model.Pool) {
	if text, ok := p.Annotations[model.AnnotationMaxVacant]; ok {
		limit, err := strconv.Atoi(strings.TrimSpace(text))
		if err == nil && limit >= 0 {
			out.MaxVacant = &limit
		} else {
			c.ignored(annotation(model.AnnotationMaxVacant), "is %.20q, so the default applies; must be a number, 0 or greater", text)
		}
	}
	switch text := p.Annotations[model.AnnotationExternalHostRoutes]; text {
	case "", "false":
	case "true":
		out.ExternalHostRoutes = true
	default:
		c.ignored(annotation(model.AnnotationExternalHostRoutes), `is %.20q; must be "true" or "false"`, text)
	}
}
