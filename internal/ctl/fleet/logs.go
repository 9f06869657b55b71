package fleet

import (
	"context"
	"fmt"
	"io"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/utils/ptr"
)

// Log identifies a container's log. Node is empty for the controller.
type Log struct{ Node, Pod, Container string }

// Logs lists the containers of all of Causeway's pods.
func (f *Fleet) Logs(ctx context.Context) ([]Log, error) {
	pods, err := f.clients.Core.CoreV1().Pods(f.Namespace(ctx)).List(ctx, metav1.ListOptions{LabelSelector: "app.kubernetes.io/name=causeway"})
	if err != nil {
		return nil, fmt.Errorf("list pods: %w", err)
	}
	var out []Log
	for i := range pods.Items {
		p := &pods.Items[i]
		node := p.Spec.NodeName
		if p.Labels["app.kubernetes.io/component"] == "controller" {
			node = ""
		}
		for _, c := range p.Spec.Containers {
			out = append(out, Log{node, p.Name, c.Name})
		}
	}
	return out, nil
}

// tailLines is the number of lines read from the end of a log.
const tailLines = 5000

// Tail writes the end of a container's log, preceded by that of its previous instance if it has restarted.
func (f *Fleet) Tail(ctx context.Context, l Log, to io.Writer) error {
	read := func(previous bool) error {
		request := f.CoreV1().RESTClient().Get().Namespace(f.Namespace(ctx)).Resource("pods").Name(l.Pod).SubResource("log")
		options := &corev1.PodLogOptions{Container: l.Container, Previous: previous, TailLines: ptr.To[int64](tailLines)}
		in, err := request.VersionedParams(options, scheme.ParameterCodec).Stream(ctx)
		if err != nil {
			return err
		}
		defer in.Close()
		_, err = io.Copy(to, in)
		return err
	}
	if read(true) == nil {
		fmt.Fprintln(to, "(the container restarted)")
	}
	if err := read(false); err != nil {
		return fmt.Errorf("log of pod %s: %w", l.Pod, err)
	}
	return nil
}
