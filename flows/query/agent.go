package query

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/causeway-net/causeway/flows"
)

const (
	// rawCommand prints the node's time in Unix milliseconds, the agent's response, and endLine if the response was complete.
	rawCommand = "flow-segments"
	endLine    = "end"
	// maxLine limits one encoded segment. A node's whole store is smaller.
	maxLine = 128 << 20
	// maxSilence is added to the fleet's timeout once the command runs. A response has no limit on its total time.
	maxSilence = 15 * time.Second
)

var (
	errOldAgent = errors.New("the agent's release has no flow records")
	errCutOff   = errors.New("the response was cut off")
)

// RawCommand returns the hidden command that a Source runs in the agents' pods. It exits when standard input closes,
// because the container runtime does not stop a command when its client disconnects.
func RawCommand(socket *string) *cobra.Command {
	return &cobra.Command{
		Use: rawCommand + " QUERY", Hidden: true, Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx, cancel := context.WithCancel(cmd.Context())
			defer cancel()
			go func() {
				defer cancel()
				_, _ = io.Copy(io.Discard, cmd.InOrStdin())
			}()
			if err := copyResponse(ctx, *socket, args[0], cmd.OutOrStdout()); err != nil {
				return err
			}
			// An exit can discard the output that a slow client has not read yet.
			select {
			case <-ctx.Done():
			case <-time.After(5 * time.Minute):
			}
			return nil
		},
	}
}

// copyResponse writes the output of rawCommand.
func copyResponse(ctx context.Context, socket, query string, out io.Writer) error {
	fmt.Fprintln(out, time.Now().UnixMilli())
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://agent"+flows.Path+"?"+query, nil)
	if err != nil {
		return err
	}
	transport := http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", socket)
	}}
	res, err := transport.RoundTrip(req)
	if err != nil {
		return fmt.Errorf("no agent answers at %s: %w", socket, err)
	}
	defer res.Body.Close()
	if res.StatusCode == http.StatusNotFound {
		return errOldAgent
	}
	if res.StatusCode != http.StatusOK {
		why, _ := io.ReadAll(io.LimitReader(res.Body, 1024))
		return fmt.Errorf("%s: %s", res.Status, strings.TrimSpace(string(why)))
	}
	if _, err := io.Copy(out, res.Body); err != nil {
		return fmt.Errorf("%w: %w", errCutOff, err)
	}
	_, err = fmt.Fprintln(out, endLine)
	return err
}

// agent is the agent of one node.
type agent struct {
	node       string
	leasesOnly bool          // --node selects another node
	timeout    time.Duration // until the first byte
	run        func(ctx context.Context, query string, out io.Writer) error
}

func localAgent(socket string) agent {
	return agent{node: "this node", timeout: maxSilence, run: func(ctx context.Context, query string, out io.Writer) error {
		return copyResponse(ctx, socket, query, out)
	}}
}

// Segments queries the agent at a socket with the parameters of flows.Path.
func Segments(ctx context.Context, socket string, v url.Values) (out []*flows.Segment, err error) {
	err = localAgent(socket).stream(ctx, v, func(s *flows.Segment, _ bool) { out = append(out, s) })
	return out, err
}

// stream passes each segment to receive; live is set if it ends after the request began.
// It returns nil only if the response was complete.
func (a agent) stream(ctx context.Context, v url.Values, receive func(s *flows.Segment, live bool)) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	query := v.Encode()
	if a.leasesOnly {
		query += "&rows=false"
	}
	in, out := io.Pipe()
	defer in.Close()
	go func() { out.CloseWithError(cmp.Or(a.run(ctx, query, out), errCutOff)) }()
	lines := bufio.NewScanner(&timedPipe{in, out, a.timeout, a.timeout + maxSilence})
	lines.Buffer(nil, maxLine)
	var start int64
	for lines.Scan() {
		if string(lines.Bytes()) == endLine {
			return nil
		}
		if len(lines.Bytes()) == 0 || lines.Bytes()[0] != '"' {
			start, _ = strconv.ParseInt(lines.Text(), 10, 64) // without a time, every segment is live
			continue
		}
		s, err := flows.ParseLine(lines.Bytes())
		if err != nil {
			return cmp.Or(lines.Err(), err) // a failed read leaves a partial line
		}
		receive(s, s.To >= flows.Millis(start))
	}
	err := cmp.Or(lines.Err(), errCutOff)
	if strings.Contains(err.Error(), "unknown command") {
		return errOldAgent
	}
	return err
}

// timedPipe fails if one read waits too long. A slow consumer causes no timeout.
type timedPipe struct {
	in          *io.PipeReader
	out         *io.PipeWriter
	next, later time.Duration
}

func (p *timedPipe) Read(b []byte) (int, error) {
	limit := p.next
	p.next = p.later
	defer time.AfterFunc(limit, func() { p.out.CloseWithError(fmt.Errorf("no data within %v (--timeout)", limit)) }).Stop()
	return p.in.Read(b)
}
