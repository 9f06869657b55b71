package selector

import (
	"strings"
	"testing"
)

func TestKubectl(t *testing.T) {
	const none = "no equivalent"
	for text, want := range map[string]string{
		"all()":                               "",
		"app == 'web'":                        "app=web",
		"a != 'x' && has(b) && ! has(c)":      "a!=x,b,!c",
		"a in {'x'} && b not in { 'z', 'y' }": "a in (x),b notin (y,z)",
		"a == 'x' || b == 'y'":                none,
		"has(a) && b starts with 'x'":         none,
	} {
		s, err := Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		got, ok := s.Kubectl()
		if !ok {
			got = none
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}

func TestDecidingKeys(t *testing.T) {
	labels := Map{"app": "web", "env": "test"}
	for text, want := range map[string]string{
		"all()":                             "",
		"app == 'web' && env == 'prod'":     "env",
		"app == 'db' && has(role)":          "app role",
		"app == 'db' || env == 'prod'":      "app env",
		"app == 'db' || env == 'test'":      "env",
		"has(app) && !(has(env) || has(x))": "env",
		"app == 'a' || app == 'b'":          "app",
	} {
		s, err := Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(s.DecidingKeys(labels), " "); got != want {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}
