package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"
	jsonpatch "gopkg.in/evanphx/json-patch.v4"

	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/internal/text/plural"
)

func followFlags(c *cobra.Command) {
	c.Flags().Bool("follow", false, "keep running and print changes; with --json, print merge patches (RFC 7386) of a status summary")
	c.Flags().Bool("attached", false, "exit when standard input is closed")
	_ = c.Flags().MarkHidden("attached") // cannot fail: the flag exists
}

func following(cmd *cobra.Command) bool {
	f := cmd.Flags().Lookup("follow")
	return f != nil && f.Value.String() == "true"
}

// follow prints this node's changes until it is interrupted.
func follow(cmd *cobra.Command, socket string, asJSON bool) error {
	ctx, cancel := context.WithCancel(cmd.Context())
	defer cancel()
	if attached, _ := cmd.Flags().GetBool("attached"); attached {
		go func() { // the container runtime does not stop a command when its client disconnects
			defer cancel()
			_, _ = io.Copy(io.Discard, cmd.InOrStdin())
		}()
	}
	if asJSON {
		return status.Follow(ctx, socket, cmd.OutOrStdout())
	}
	in, out := io.Pipe()
	defer in.Close()
	go func() { out.CloseWithError(status.Follow(ctx, socket, out)) }()
	return printChanges(in, cmd.OutOrStdout())
}

// printChanges reads the output of status.Follow and prints a message for each change.
func printChanges(in io.Reader, to io.Writer) error {
	doc, lines := []byte("{}"), bufio.NewReader(in)
	var was status.Outline
	for first := true; ; first = false {
		line, err := lines.ReadBytes('\n')
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if doc, err = jsonpatch.MergePatch(doc, bytes.TrimSpace(line)); err != nil {
			return err
		}
		var is status.Outline
		if err := json.Unmarshal(doc, &is); err != nil {
			return err
		}
		if first {
			fmt.Fprintf(to, "Node %s, %s, %s\n", is.Node, plural.Count(len(is.Pods), "pod", "pods"),
				plural.Count(len(is.Peers), "BGP session with a router", "BGP sessions with routers"))
			was = status.Outline{Denied: is.Denied}
		}
		for _, text := range status.DescribeChanges(&was, &is) {
			fmt.Fprintf(to, "%s  %s\n", time.Now().Format(time.TimeOnly), singularRoute(text))
		}
		for key, f := range is.Denied {
			if old, known := was.Denied[key]; !known || !old.Last.Equal(f.Last) {
				c := strings.Split(deniedLine(f), "\t") // columns of deniedHead
				fmt.Fprintf(to, "%s  %s > %s %s %s: %s\n", time.Now().Format(time.TimeOnly), c[0], c[1], c[2], c[5], c[6])
			}
		}
		was = is
	}
}
