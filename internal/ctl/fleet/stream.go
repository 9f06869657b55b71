package fleet

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Node is a cluster node with its agent.
type Node struct {
	*metav1.ObjectMeta
	Down  string // why the agent cannot be queried, or empty
	agent agent
}

// Nodes lists the nodes of the cluster.
func (f *Fleet) Nodes(ctx context.Context) ([]Node, error) {
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	agents, err := f.agents(ctx, f.cfg.Node)
	if err != nil {
		return nil, withRBACHint(err)
	}
	out := make([]Node, len(agents))
	for i, a := range agents {
		out[i] = Node{a.meta, a.down, a}
	}
	return out, nil
}

// QueryNode runs causewayctl with args, which must include --json, on one node and decodes the output.
func (f *Fleet) QueryNode(ctx context.Context, n Node, args []string, into any) error {
	return f.query(ctx, n.agent, args, into)
}

// Copy runs causewayctl on one node and copies its output, without a limit of size or time. As for Stream, the command
// must exit when its standard input closes. A connection that breaks may look like a success.
func (f *Fleet) Copy(ctx context.Context, n Node, args []string, out io.Writer) error {
	if n.Down != "" {
		return errors.New(n.Down)
	}
	in, closeIn := io.Pipe()
	defer closeIn.Close()
	var stderr bounded
	err := f.exec(ctx, n.agent, args, in, out, &stderr)
	if err == nil || ctx.Err() != nil { // after a cancellation, stderr may still be written
		return err
	}
	return failure(&stderr, err)
}

// AllNodes returns a fleet without Config.Node, and that node's name.
func (f *Fleet) AllNodes() (all *Fleet, selected string) {
	other := *f
	other.cfg.Node = ""
	return &other, f.cfg.Node
}

// Stream runs causewayctl on one node until ctx is cancelled and calls onLine for each output line. onLine must not
// retain the slice. The command must exit when its standard input closes, because the container runtime does not stop
// it when the client disconnects.
func (f *Fleet) Stream(ctx context.Context, n Node, args []string, onLine func(line []byte)) error {
	if n.Down != "" {
		return errors.New(n.Down)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	in, closeIn := io.Pipe()
	defer closeIn.Close()
	out, to := io.Pipe()
	read := make(chan struct{})
	go func() {
		defer close(read)
		lines := bufio.NewScanner(out)
		lines.Buffer(nil, maxResponse)
		for lines.Scan() {
			onLine(lines.Bytes())
		}
		out.CloseWithError(lines.Err())
		cancel()
	}()
	var stderr bounded
	err := f.exec(ctx, n.agent, args, in, to, &stderr)
	to.Close()
	<-read
	if err == nil {
		err = errors.New("the agent closed the stream")
	}
	return failure(&stderr, err)
}

// Follow is like Stream, but takes a node name and writes the lines to out.
func (f *Fleet) Follow(ctx context.Context, node string, args []string, out io.Writer) error {
	agents, err := f.agents(ctx, node)
	if err != nil {
		return err
	}
	if len(agents) == 0 {
		return fmt.Errorf("%s: %w", node, ErrNoNode)
	}
	n := Node{agents[0].meta, agents[0].down, agents[0]}
	err = f.Stream(ctx, n, args, func(line []byte) { fmt.Fprintf(out, "%s\n", line) })
	return fmt.Errorf("%s: %w", node, err)
}
