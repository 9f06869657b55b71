// Package exectest runs programs for tests that compare or parse what they print.
package exectest

import (
	"errors"
	"os/exec"
)

// Output runs a program and returns its standard output, and its standard error too if it fails. ip(8) succeeds and
// yet prints "Peer netns reference is invalid" while another test adds or deletes a namespace in /run/netns.
func Output(name string, args ...string) (string, error) {
	out, err := exec.Command(name, args...).Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		out = append(out, exit.Stderr...)
	}
	return string(out), err
}
