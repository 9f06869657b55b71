package domain

import "strings"

// WithoutSearchPath removes the first name of a CNAME chain if the server has completed the client's search path for it.
//
// CoreDNS's autopath answers the query for NAME.shop.svc.cluster.local with a CNAME to NAME, or to NAME with another
// search domain. The first name then does not exist. A wildcard for the cluster's names would match it for any NAME.
func WithoutSearchPath(chain Names) Names {
	first, rest, ok := strings.Cut(string(chain), " ")
	if !ok {
		return chain
	}
	target := Names(rest).First()
	if strings.HasPrefix(first, target+".") || hasOtherSearchDomain(first, target) {
		return Names(rest)
	}
	return chain
}

// hasOtherSearchDomain reports whether name is BASE.NAMESPACE.svc.DOMAIN, and target is BASE in another domain. A BASE of
// one label does not count, because an ExternalName Service looks the same.
func hasOtherSearchDomain(name, target string) bool {
	at := strings.LastIndex(name, ".svc.")
	if at < 0 {
		return false
	}
	base := name[:strings.LastIndexByte(name[:at], '.')+1] // with its final dot
	return strings.Count(base, ".") > 1 && strings.HasPrefix(target, base)
}
