package domain

import (
	"strings"
	"testing"
)

func TestParse(t *testing.T) {
	for text, want := range map[string]string{
		"API.Example.org.": "api.example.org", "*.example.org": "*.example.org", "update.*.example.org": "update.*.example.org",
		"_ldap.example.org": "_ldap.example.org", "xn--bcher-kva.test": "xn--bcher-kva.test",
	} {
		if got, err := Parse(text); got != want || err != nil {
			t.Errorf("Parse(%q) = %q, %v; want %q", text, got, err, want)
		}
	}
	for text, remedy := range map[string]string{
		"": "labels", ".example.org": "labels", "a..org": "labels", "a b.org": "labels", "a[.org": "labels", strings.Repeat("a", 64) + ".org": "labels",
		"192.0.2.1": "networks", "2001:db8::/32": "networks", "https://example.org": "scheme", "example.org:443": "port",
		"bücher.test": "xn--", "\u212a.test": "xn--", strings.Repeat("a.", 127) + "a": "253",
		"*.*.org": "at most one", "example.*": "end in", "*": "end in", "g*.org": "whole label",
	} {
		if _, err := Parse(text); err == nil || !strings.Contains(err.Error(), remedy) {
			t.Errorf("Parse(%q): %v; want an error with %q", text, err, remedy)
		}
	}
}

// The cases follow NPEP-133, and Calico Enterprise for a wildcard in the middle.
func TestMatch(t *testing.T) {
	set := NewSet("*.example.org", "update.*.example.com", "api.test")
	for names, want := range map[Names]string{
		"a.example.org": "a.example.org", "a.b.example.org": "a.b.example.org", "example.org": "", "aexample.org": "", "a.example.org.test": "",
		"update.a.example.com": "update.a.example.com", "update.a.b.example.com": "update.a.b.example.com",
		"update.example.com": "", "updates.a.example.com": "", "a.update.a.example.com": "",
		"api.test": "api.test", "www.api.test": "", "alias.test api.test": "api.test", "": "",
	} {
		if got := set.Match(names); got != want {
			t.Errorf("Match(%q) = %q, want %q", names, got, want)
		}
	}
}
