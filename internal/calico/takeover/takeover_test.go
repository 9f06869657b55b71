package takeover

import (
	"reflect"
	"strings"
	"testing"
)

func TestAtLeast(t *testing.T) {
	for version, want := range map[string]bool{"v3.32.0": true, "3.33.1": true, "v3.32.0-0.dev-12-gabc": true, "v3.31.9": false, "v3.4.0": false, "": false, "master": false} {
		if got := (Calico{Version: version}).AtLeast(32); got != want {
			t.Errorf("%q: %v, want %v", version, got, want)
		}
	}
}

func TestParseState(t *testing.T) {
	want := State{Stage: Open, Calico: Calico{Installer: RKE2, Env: map[string]string{"FELIX_IPV6SUPPORT": "true"}}}
	if got, err := ParseState(want.Data()); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%+v, %v", got, err)
	}
	for _, text := range []string{"", "{", `{"stage":"Later"}`} {
		if _, err := ParseState(map[string]string{StateKey: text}); err == nil || !strings.Contains(err.Error(), ConfigMap) {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func TestParseNodeStatus(t *testing.T) {
	want := NodeStatus{Phase: Taken, Request: Take, Healthy: true, Pods: 3}
	if got, err := ParseNodeStatus(map[string]string{StatusAnnotation: want.Annotation()}); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%+v, %v", got, err)
	}
	if got, err := ParseNodeStatus(nil); err != nil || got.Phase != "" {
		t.Errorf("without the annotation: %+v, %v", got, err)
	}
	if _, err := ParseNodeStatus(map[string]string{StatusAnnotation: "{"}); err == nil {
		t.Error("a damaged annotation was accepted")
	}
}
