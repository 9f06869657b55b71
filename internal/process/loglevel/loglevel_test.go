package loglevel

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"k8s.io/klog/v2"
)

// TestClientGo checks that an error of a request without a logger in its context is one line of JSON.
func TestClientGo(t *testing.T) {
	file, err := os.Create(filepath.Join(t.TempDir(), "stderr"))
	if err != nil {
		t.Fatal(err)
	}
	stderr := os.Stderr
	os.Stderr = file
	t.Cleanup(func() {
		os.Stderr = stderr
		klog.ClearLogger()
		file.Close()
	})
	if _, err := new(Level).Logger("info"); err != nil {
		t.Fatal(err)
	}
	logger := klog.FromContext(t.Context())
	logger.V(2).Info("a detail")
	logger.Error(errors.New("connection reset"), "cannot read the response")

	text, err := os.ReadFile(file.Name())
	if err != nil {
		t.Fatal(err)
	}
	type line struct{ Level, Msg, Component, Err string }
	var got line
	want := line{"ERROR", "cannot read the response", "client-go", "connection reset"}
	if err := json.Unmarshal(text, &got); err != nil || got != want {
		t.Errorf("the log is %q: %v", text, err)
	}
}
