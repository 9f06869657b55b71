// Package domain validates and matches the DNS names of policies. It is pure.
package domain

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
)

// The limits of RFC 1035, section 2.3.4, for a name in text form without the final dot.
const (
	MaxName  = 253
	MaxLabel = 63
)

// Parse validates a name of a policy, and returns it in lower case without a final dot. One label other than the last
// may be "*", which matches one or more labels. The error has the remedy, and does not repeat the name.
func Parse(text string) (string, error) {
	name := strings.TrimSuffix(text, ".")
	if _, err := netip.ParseAddr(strings.Split(name, "/")[0]); err == nil {
		return "", errors.New("must be a DNS name; list addresses as networks")
	}
	switch {
	case strings.ContainsAny(name, "/:"):
		return "", errors.New("must be a DNS name such as api.example.org, without a scheme, port or path")
	case strings.ContainsFunc(name, func(r rune) bool { return r >= 0x80 }):
		return "", errors.New("must be ASCII; write an international name in its xn-- form")
	case len(name) > MaxName:
		return "", fmt.Errorf("must have at most %d characters", MaxName)
	case strings.Count(name, "*") > 1:
		return "", errors.New("must have at most one *; it matches one or more labels")
	case strings.HasSuffix(name, "*"):
		return "", errors.New("must not end in *; write a name such as *.example.org")
	}
	name = strings.ToLower(name)
	for label := range strings.SplitSeq(name, ".") {
		switch {
		case label == "*":
		case strings.Contains(label, "*"):
			return "", errors.New("must use * as a whole label, as in *.example.org")
		case !validLabel(label):
			return "", fmt.Errorf("must consist of labels with 1 to %d letters, digits, - or _, as in api.example.org or *.example.org", MaxLabel)
		}
	}
	return name, nil
}

// Valid reports whether a name is in lower case, and has neither a wildcard nor a final dot.
func Valid(name string) bool {
	for label := range strings.SplitSeq(name, ".") {
		if !validLabel(label) {
			return false
		}
	}
	return len(name) <= MaxName
}

func validLabel(label string) bool {
	return label != "" && len(label) <= MaxLabel && !strings.ContainsFunc(label, func(r rune) bool {
		return (r < 'a' || r > 'z') && (r < '0' || r > '9') && r != '-' && r != '_'
	})
}
