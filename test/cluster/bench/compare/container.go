package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// container is a running container of a product. A restart removes its cgroup, which fails the measurement.
type container struct {
	node      string
	daemonSet bool
	cgroup    string // directory
	cgroupV1  bool
}

// containers returns the containers in kube-system, where the test cluster itself has none.
func (r *round) containers(ctx context.Context) ([]container, error) {
	pods, err := r.api.CoreV1().Pods(metav1.NamespaceSystem).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, err
	}
	var all []container
	for _, p := range pods.Items {
		if p.Status.Phase != corev1.PodRunning {
			return nil, fmt.Errorf("pod %s is %s", p.Name, p.Status.Phase)
		}
		owner := metav1.GetControllerOf(&p)
		c := container{node: p.Spec.NodeName, daemonSet: owner != nil && owner.Kind == "DaemonSet"}
		root := r.cluster.Node(c.node).Path("/sys/fs/cgroup")
		if v1, _ := filepath.Glob(root + "/*cpuacct*"); len(v1) > 0 {
			root, c.cgroupV1 = v1[0], true
		}
		class := strings.ToLower(string(p.Status.QOSClass))
		if p.Status.QOSClass == corev1.PodQOSGuaranteed {
			class = ""
		}
		for _, s := range p.Status.ContainerStatuses {
			c.cgroup = filepath.Join(root, "kubepods", class, "pod"+string(p.UID), strings.TrimPrefix(s.ContainerID, "containerd://"))
			all = append(all, c)
		}
	}
	return all, nil
}

// cpuTime returns the containers' total CPU time, including that of processes that have exited.
func cpuTime(containers []container) (total time.Duration, err error) {
	for _, c := range containers {
		file, key, unit := "cpu.stat", "usage_usec", time.Microsecond
		if c.cgroupV1 {
			file, key, unit = "cpuacct.usage", "", time.Nanosecond
		}
		n, err := readCounter(filepath.Join(c.cgroup, file), key)
		if err != nil {
			return 0, err
		}
		total += time.Duration(n) * unit
	}
	return total, nil
}

// memory returns the proportional set size of the container's processes, in MB. A shared page counts once.
func (c container) memory() (float64, error) {
	pids, err := os.ReadFile(filepath.Join(c.cgroup, "cgroup.procs"))
	if err != nil {
		return 0, err
	}
	var total int64
	for pid := range strings.FieldsSeq(string(pids)) {
		kib, err := readCounter("/proc/"+pid+"/smaps_rollup", "Pss:")
		if err != nil && !errors.Is(err, os.ErrNotExist) && !errors.Is(err, unix.ESRCH) { // the process may have exited
			return 0, err
		}
		total += kib
	}
	if total == 0 {
		return 0, fmt.Errorf("%s has no process", c.cgroup)
	}
	return float64(total) * 1024 / 1e6, nil
}

// readCounter returns the number in the first line that starts with key.
func readCounter(file, key string) (n int64, err error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return 0, err
	}
	for line := range strings.Lines(string(text)) {
		if _, err := fmt.Sscanf(line, key+"%d", &n); err == nil {
			return n, nil
		}
	}
	return 0, fmt.Errorf("%s has no counter %q", file, key)
}
