package fleet

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync/atomic"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/tools/remotecommand"
	"k8s.io/streaming/pkg/httpstream"
)

// container is the container of the agent's pod that has causewayctl.
const container = "agent"

// errForbidden is returned if RBAC denies pods/exec.
var errForbidden = errors.New("you are not permitted to run commands in the agents' pods (pods/exec); deploy/operator.yaml grants the required permissions")

const (
	kubeletRemedy = "allow TCP 10250 from the control plane in the node's host policy and firewall"
	// kubeletBlocked is a guess. The API server accepts a WebSocket before it connects to the kubelet, and reports a
	// dropped connection only after 30 s.
	kubeletBlocked = "the node is busy, or the API server cannot reach its kubelet: raise --timeout, or " + kubeletRemedy
)

// errIncomplete is returned by exec if ctx ends after the command has written output.
var errIncomplete = errors.New("the response is incomplete")

// timeoutCause returns the likely cause of a timeout, with its remedy. err is the result of exec.
func timeoutCause(a agent, err error) string {
	if errors.Is(err, errIncomplete) {
		return errIncomplete.Error() + ", so raise --timeout"
	}
	return a.timeoutCause
}

// notingWriter records whether it was written to.
type notingWriter struct {
	io.Writer
	written *atomic.Bool
}

func (w notingWriter) Write(p []byte) (int, error) {
	if len(p) > 0 {
		w.written.Store(true)
	}
	return w.Writer.Write(p)
}

// exec runs causewayctl in a pod; in may be nil. Like kubectl, it tries WebSocket first and falls back to SPDY for
// proxies without WebSocket support.
func (f *Fleet) exec(ctx context.Context, a agent, args []string, in io.Reader, out, stderr io.Writer) error {
	url := f.clients.Core.CoreV1().RESTClient().Post().Namespace(a.namespace).Resource("pods").Name(a.pod).SubResource("exec").
		VersionedParams(&corev1.PodExecOptions{
			Container: container, Command: append([]string{"causewayctl"}, args...), Stdin: in != nil, Stdout: true, Stderr: true,
		}, scheme.ParameterCodec).URL()
	websocket, err := remotecommand.NewWebSocketExecutor(f.rest, "GET", url.String())
	if err != nil {
		return err
	}
	spdy, err := remotecommand.NewSPDYExecutor(f.rest, "POST", url)
	if err != nil {
		return err
	}
	run, err := remotecommand.NewFallbackExecutor(websocket, spdy, func(err error) bool {
		return ctx.Err() == nil && !forbidden(err) && (httpstream.IsUpgradeFailure(err) || httpstream.IsHTTPSProxyError(err))
	})
	if err != nil {
		return err
	}
	var written atomic.Bool
	err = run.StreamWithContext(ctx, remotecommand.StreamOptions{Stdin: in, Stdout: notingWriter{out, &written}, Stderr: notingWriter{stderr, &written}})
	switch {
	case err == nil:
	case ctx.Err() != nil && written.Load():
		return fmt.Errorf("%w: %w", errIncomplete, err)
	case forbidden(err):
		return errForbidden
	case strings.Contains(err.Error(), "dialing backend"): // UpgradeAwareHandler, in k8s.io/apimachinery/pkg/util/proxy
		return fmt.Errorf("the API server cannot reach its kubelet, which may be down: %w; if it runs, %s", err, kubeletRemedy)
	}
	return err
}

// forbidden matches the error text, because a failed connection upgrade has no typed error.
func forbidden(err error) bool { return strings.Contains(err.Error(), "forbidden") }
