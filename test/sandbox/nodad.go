package sandbox

import "regexp"

var addsIPv6 = regexp.MustCompile(`\baddr(ess)? add \S*:\S* dev [^\s;]+`)

// NoDAD adds the flag nodad to each command of a script for ip(8) that adds an IPv6 address. Without the flag, bind
// fails until a kernel worker has confirmed the address, even if accept_dad is 0.
func NoDAD(script string) string {
	return addsIPv6.ReplaceAllString(script, "$0 nodad")
}
