package main

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"github.com/causeway-net/causeway/test/cluster"
	"github.com/causeway-net/causeway/test/cluster/bench/driver"
	"github.com/causeway-net/causeway/test/sandbox"
)

const driverName = "compare"

// measureCNI runs the installed chain for new pods on the client's node. All DELs follow the last ADD, so that no pod gets
// an address that the server's node still allows.
func (r *round) measureCNI(ctx context.Context) (err error) {
	node := r.client.Node
	network, err := installedNetwork(node)
	if err != nil {
		return err
	}
	l, err := listen(r.server, openPort)
	if err != nil {
		return err
	}
	defer l.close()
	if err := l.awaitBlocked(ctx, r.remote.Do); err != nil { // proves that the new pods need the policy
		return err
	}
	log, err := os.Create(node.LogPath("cni"))
	if err != nil {
		return err
	}
	defer log.Close()
	d, err := driver.Start(ctx, driver.Config{Node: node, Name: driverName, Log: log})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, d.Close()) }()
	var pods []driver.Pod
	for i := range latencySamples {
		pod, err := r.createWaitingPod(ctx, fmt.Sprint("new", i), node)
		if err := errors.Join(err, sleep(ctx, pause)); err != nil {
			return err
		}
		began := time.Now()
		_, took, err := d.Add(network, pod)
		if err != nil {
			return err
		}
		at, err := l.awaitOpen(ctx, sandbox.Runner(node.Path(driver.NetNS(driverName, pod.Sandbox))))
		if err != nil {
			return fmt.Errorf("%s: %w", pod, err)
		}
		r.add(cniAdd, milliseconds(took))
		r.add(firstConnection, milliseconds(at.Sub(began)))
		pods = append(pods, pod)
	}
	for _, pod := range pods {
		if err := sleep(ctx, pause); err != nil {
			return err
		}
		took, err := d.Del(network, pod)
		if err := errors.Join(err, r.api.CoreV1().Pods(pod.Namespace).Delete(ctx, pod.Name, metav1.DeleteOptions{})); err != nil {
			return err
		}
		r.add(cniDel, milliseconds(took))
	}
	return nil
}

// installedNetwork returns the configuration list that the node's runtime uses.
func installedNetwork(n *cluster.Node) ([]byte, error) {
	files, _ := filepath.Glob(n.Path("/etc/cni/net.d/*.conflist")) // the pattern is valid
	if len(files) != 1 {
		return nil, fmt.Errorf("%s: want one CNI configuration list, found %q", n, files)
	}
	return os.ReadFile(files[0])
}

// createWaitingPod creates a pod with the client's labels, for which the kubelet makes no sandbox.
func (r *round) createWaitingPod(ctx context.Context, name string, n *cluster.Node) (driver.Pod, error) {
	pod := &corev1.Pod{}
	if err := yaml.Unmarshal([]byte(driver.WaitingPod(probeNamespace, name, n.Name())), pod); err != nil {
		return driver.Pod{}, err
	}
	pod.Labels = appLabels(0)
	pod, err := r.api.CoreV1().Pods(probeNamespace).Create(ctx, pod, metav1.CreateOptions{})
	if err != nil {
		return driver.Pod{}, err
	}
	id := fmt.Sprintf("%x", sha256.Sum256([]byte(pod.UID)))
	return driver.Pod{ContainerID: id, Sandbox: name, Namespace: pod.Namespace, Name: name, UID: string(pod.UID)}, nil
}
