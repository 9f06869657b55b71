package main

import (
	"bytes"
	"os"
	"os/exec"
	"testing"
)

// TestUnusedMethodsAreNotLinked_Slow guards the size of the binary, whose mapped pages are most of a node's memory at rest.
// If any reachable function looks up a method by a variable name, the linker keeps all exported methods of all types:
// 22 MB, mostly of the Kubernetes API. text/template does that, and gRPC's tracing pulls it in unless the build has the
// tag grpcnotrace.
func TestUnusedMethodsAreNotLinked_Slow(t *testing.T) {
	// The unused tag gives this build its own entry in Go's cache. Otherwise `make build` would print the dump again.
	out, err := exec.CommandContext(t.Context(), "go", "build", "-tags", "grpcnotrace,dumpdep", "-ldflags", "-s -w -dumpdep", "-o", os.DevNull, ".").CombinedOutput()
	if err != nil || !bytes.Contains(out, []byte(" -> main.main\n")) {
		t.Fatalf("go build -ldflags -dumpdep: %v; its output ends with:\n%s", err, out[max(0, len(out)-2000):])
	}
	for line := range bytes.Lines(out) {
		if bytes.HasSuffix(line, []byte("<ReflectMethod>\n")) {
			t.Fatalf("this call makes the linker keep all methods: %s", line)
		}
	}
}
