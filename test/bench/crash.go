package main

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"strings"

	"github.com/causeway-net/causeway/test/lab"
)

// crashLines limits the log lines in the report of an agent's exit.
const crashLines = 12

var crashStart = regexp.MustCompile(`(?m)^(panic: |fatal error: |runtime: |WARNING: DATA RACE)`)

// exitedAgents returns an error for each agent of the lab that has failed, with the cause from its log.
func exitedAgents(ctx context.Context, l *lab.Lab) (errs []error) {
	for _, n := range l.Nodes() {
		d := n.Daemon("agent")
		if d == nil {
			continue
		}
		if st, err := d.Status(ctx); err != nil || st.Running || st.Starts == 0 {
			continue
		} else if log, err := os.ReadFile(d.LogPath()); err == nil {
			errs = append(errs, fmt.Errorf("the agent of %s has exited (%s):\n%s", n, st.Exit, cause(string(log))))
		}
	}
	return errs
}

// cause returns the start of the first crash report in a log, or else the end of the log.
func cause(log string) string {
	at := crashStart.FindStringIndex(log)
	if at == nil {
		lines := strings.Split(strings.TrimSpace(log), "\n")
		return strings.Join(lines[max(0, len(lines)-crashLines):], "\n")
	}
	lines := strings.Split(log[at[0]:], "\n")
	return strings.Join(lines[:min(len(lines), crashLines)], "\n")
}
