package iptables

import (
	"cmp"
	"regexp"
	"slices"
)

// unsupported finds the matches and targets for which iptables found no module (libxtables/xtables.c).
var unsupported = regexp.MustCompile(`Extension (\w+) (?:revision 0|is) not supported, missing kernel module`)

// modules has the extensions whose module is not xt_ and their name.
var modules = map[string]string{
	"rpfilter": "ipt_rpfilter or ip6t_rpfilter",
	"MARK":     "xt_mark",
	"SNAT":     "xt_nat",
}

// missingModules returns a message for each module that is missing according to the output of iptables-restore.
func missingModules(stderr string) []string {
	var out []string
	for _, m := range unsupported.FindAllStringSubmatch(stderr, -1) {
		out = append(out, "the kernel lacks "+cmp.Or(modules[m[1]], "xt_"+m[1]))
	}
	slices.Sort(out)
	return slices.Compact(out)
}
