package query

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/causeway-net/causeway/flows"
)

const day = 24 * time.Hour

// Period is a pflag.Value for --since. It takes a Go duration that may begin with days, such as 7d or 1d12h.
type Period time.Duration

// Set implements pflag.Value.
func (p *Period) Set(text string) error {
	days, rest, ok := strings.Cut(text, "d")
	if !ok {
		days, rest = "0", text
	}
	hours, daysErr := time.ParseDuration(days + "h")
	d, err := time.ParseDuration(cmp.Or(rest, "0"))
	switch {
	case daysErr != nil || err != nil || strings.Trim(days, "0123456789.") != "" || d < 0 || d == 0 && hours == 0:
		return errors.New("must be a positive duration such as 90s, 15m, 12h or 7d")
	case max(hours, d) > flows.Retention || 24*hours+d > flows.Retention:
		return fmt.Errorf("records are kept for %v", Period(flows.Retention))
	}
	*p = Period(24*hours + d)
	return nil
}

func (p Period) String() string {
	d := time.Duration(p)
	if d > 0 && d%day == 0 {
		return fmt.Sprintf("%dd", d/day)
	}
	return strings.NewReplacer("h0m0s", "h", "m0s", "m").Replace(d.String())
}

// Type implements pflag.Value.
func (Period) Type() string { return "duration" }
