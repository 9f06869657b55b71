package flowscmd

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/causeway-net/causeway/flows"
)

func TestNames(t *testing.T) {
	s := &flows.Segment{Identities: map[flows.ID]*flows.Identity{1: {Type: flows.Workload, Name: "web"}}, Verdicts: map[flows.ID]*flows.Verdict{}}
	for i, dns := range []flows.DNS{
		{}, {Chains: "api.example.org a.cdn.test"}, {Chains: "api.example.org b.cdn.test"}, {Chains: "*.example.com", More: true}, {Chains: "old.test", Expired: true},
	} {
		r := flows.Row{Key: flows.Key{SourceID: 1, Dest: netip.MustParseAddr(fmt.Sprint("203.0.113.", i)), Verdict: flows.ID(i), Denied: dns.Expired}}
		if dns.Expired {
			r.Expiry = 12
		}
		s.Rows, s.Verdicts[r.Verdict] = append(s.Rows, r), &flows.Verdict{DNS: dns}
	}
	for args, want := range map[string]string{
		"--to public":               "4 flows",
		"--to api.example.org":      "api.example.org (203.0.113.1, 203.0.113.2)",
		"--domain API.example.org.": "1 flow ",
		"--domain example.org":      "0 flows",
		"--domain b.cdn.test":       "api.example.org (203.0.113.2)",
		"--domain *.test":           "2 flows",
		"--domain x.example.com":    "*.example.com (",
		"--verdict denied":          "the DNS name expired 12s before the last attempt",
		"-o json":                   `"expiredSeconds": 12`,
		"-o json --to old.test":     `"domains": [`,
		"-o jsonl --to old.test":    `"dest_name":"pub"`,
		"--domain https://a.test":   "without a scheme",
	} {
		var out strings.Builder
		p, set := printer{out: &out}, pflag.NewFlagSet("", pflag.ContinueOnError)
		set.StringVarP(&p.format, "output", "o", formatTable, "")
		p.filter.flags(set)
		err := set.Parse(strings.Fields(args))
		if err == nil {
			err = p.print(flows.Join([]*flows.Segment{s}, flows.Directory{}))
		}
		if got := fmt.Sprint(&out, err); !strings.Contains(got, want) {
			t.Errorf("%s lacks %q:\n%s", args, want, got)
		}
	}
}
