package check

import "github.com/causeway-net/causeway/internal/calico/meaning"

// checkMeaning names the objects that have one of the deliberate differences from Calico. A difference blocks the
// takeover if another spelling of the object avoids it.
func (c *checker) checkMeaning() {
	for _, f := range meaning.Differences(c.typed) {
		if f.Avoidable {
			c.faulty[f.Object.Kind] = true
		}
		c.add(f.Avoidable, f.Problem, f.Remedy, f.String())
	}
}
