package main

import (
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/topology/fabric"
)

// podStreamAddress is the controller's, on the API server's node.
const podStreamAddress = "10.60.9.2:5473"

// startController starts one replica, which ends with the lab. It also serves the pods of the small cluster, so that both
// sizes use the same path.
func (r *policyRun) startController(ctx context.Context) error {
	const kubeconfig = "/run/kubeconfig"
	n := r.lab.Node("api")
	if err := os.WriteFile(n.Path(kubeconfig), r.c.api.kubeconfig(), 0o600); err != nil {
		return err
	}
	return n.NewDaemon("controller", "causeway", "controller", "--kubeconfig", kubeconfig, "--no-default-pools",
		"--pod-stream-address", podStreamAddress, "--pod-stream-min-nodes=0").Start(ctx)
}

// awaitPodStream returns when the measured agent receives the remote pods from the controller.
func (r *policyRun) awaitPodStream(ctx context.Context) error {
	return r.poll(ctx, lab.Slow(time.Minute), "the pod stream", func() error {
		st, err := fabric.Status(ctx, r.w1)
		if err == nil && (!strings.HasSuffix(st.Source.Pods, podStreamAddress) || st.Source.PodsOutdated) {
			err = fmt.Errorf("the pods are from %q: %s", st.Source.Pods, st.Source.PodsFault)
		}
		return err
	})
}
