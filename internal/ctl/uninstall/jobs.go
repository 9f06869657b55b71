package uninstall

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// cleanupPod returns the pod of deploy/cleanup.yaml with the image, the host paths and the pull secrets of ds. It has
// no API token, so it also works after the agents' permissions are gone. The caller clears the Node object.
func cleanupPod(ds *appsv1.DaemonSet) (*corev1.PodSpec, error) {
	of := ds.Spec.Template.Spec.DeepCopy()
	i := slices.IndexFunc(of.Containers, func(c corev1.Container) bool { return c.Name == "agent" })
	if i < 0 {
		return nil, fmt.Errorf("DaemonSet %s has no container named agent; apply Causeway's manifest again", key(ds))
	}
	agent, no, yes := of.Containers[i], false, true
	c := corev1.Container{
		Name: "cleanup", Image: agent.Image, ImagePullPolicy: agent.ImagePullPolicy, Args: []string{"agent", "--cleanup"},
		Resources:                agent.Resources, // a ResourceQuota that admitted the agent admits this pod in its place
		TerminationMessagePolicy: corev1.TerminationMessageFallbackToLogsOnError,
		SecurityContext: &corev1.SecurityContext{
			RunAsUser: new(int64), AllowPrivilegeEscalation: &no, ReadOnlyRootFilesystem: &yes,
			Capabilities: &corev1.Capabilities{
				Drop: []corev1.Capability{"ALL"},
				Add:  []corev1.Capability{"NET_ADMIN", "NET_RAW", "SYS_ADMIN", "DAC_OVERRIDE", "FOWNER"},
			},
		},
	}
	// Other flags are not copied: a wrong one may be the reason for the uninstall.
	for _, flag := range []string{"run-dir", "state-dir", "proc-sys", "cni-conf-dir"} {
		if value := setting(agent, flag); value != "" {
			c.Args = append(c.Args, "--"+flag+"="+value)
		}
	}
	// The cleanup gets the plugin directory from the init container, whose mount is writable.
	mounts := slices.DeleteFunc(slices.Clone(agent.VolumeMounts), func(m corev1.VolumeMount) bool { return m.Name == "cni-bin" && m.ReadOnly })
	for _, install := range of.InitContainers {
		if install.Name == "install" {
			c.Args = append(c.Args, "--cni-bin-dir="+cmp.Or(setting(install, "bin-dir"), "/host/opt/cni/bin"))
			mounts = append(mounts, install.VolumeMounts...)
		}
	}
	volumes := slices.DeleteFunc(of.Volumes, func(v corev1.Volume) bool { return v.HostPath == nil })
	for _, m := range mounts {
		if slices.ContainsFunc(volumes, func(v corev1.Volume) bool { return v.Name == m.Name }) &&
			!slices.ContainsFunc(c.VolumeMounts, func(other corev1.VolumeMount) bool { return other.MountPath == m.MountPath }) {
			c.VolumeMounts = append(c.VolumeMounts, m)
		}
	}
	return &corev1.PodSpec{
		Containers: []corev1.Container{c}, Volumes: volumes, ImagePullSecrets: of.ImagePullSecrets, SecurityContext: of.SecurityContext,
		ServiceAccountName: of.ServiceAccountName, AutomountServiceAccountToken: &no, EnableServiceLinks: &no, PriorityClassName: of.PriorityClassName,
		RestartPolicy: corev1.RestartPolicyNever, HostNetwork: true, DNSPolicy: corev1.DNSDefault,
		Tolerations: []corev1.Toleration{{Operator: corev1.TolerationOpExists}},
	}, nil
}

// setting returns the value of a flag from the container's arguments, or else from its variable CAUSEWAY_<FLAG>.
func setting(c corev1.Container, flag string) (value string) {
	for _, e := range c.Env {
		if e.Name == "CAUSEWAY_"+strings.ToUpper(strings.ReplaceAll(flag, "-", "_")) {
			value = e.Value
		}
	}
	args := slices.Concat(c.Command, c.Args)
	for i, arg := range args {
		if v, ok := strings.CutPrefix(arg, "--"+flag+"="); ok {
			value = v
		} else if arg == "--"+flag && i+1 < len(args) {
			value = args[i+1]
		}
	}
	return value
}

// jobName is the same in every run for one installation, so that a resumed run adopts the Jobs.
func (p *Plan) jobName(node string) string {
	sum := sha256.Sum256([]byte(string(p.progress.DaemonSet) + node))
	return fmt.Sprintf("causeway-cleanup-%x", sum[:8])
}

// jobComponents select the cleanup Jobs, and the Jobs of the chart's hooks, which stay after a failure.
const jobComponents = "cleanup,helm-hook"

func (p *Plan) jobs(ctx context.Context) (map[string]*batchv1.Job, error) {
	list, err := p.core.BatchV1().Jobs(p.namespace).List(ctx, componentSelector(jobComponents))
	if err != nil {
		return nil, err
	}
	jobs := map[string]*batchv1.Job{}
	for i := range list.Items {
		jobs[list.Items[i].Name] = &list.Items[i]
	}
	return jobs, nil
}

func (p *Plan) createJobs(ctx context.Context, nodes map[string]*corev1.Node) error {
	if len(nodes) == 0 {
		return nil
	}
	existing, err := p.jobs(ctx)
	if err != nil {
		return err
	}
	spec, retries := *p.progress.Cleanup, int32(2)
	if _, err := p.core.CoreV1().ServiceAccounts(p.namespace).Get(ctx, cmp.Or(spec.ServiceAccountName, "default"), metav1.GetOptions{}); apierrors.IsNotFound(err) {
		spec.ServiceAccountName = "" // an earlier run deleted it
	} else if err != nil {
		return err
	}
	for name := range nodes {
		if existing[p.jobName(name)] != nil {
			continue
		}
		spec.NodeName = name
		_, err := p.core.BatchV1().Jobs(p.namespace).Create(ctx, &batchv1.Job{
			Name: p.jobName(name), Labels: componentLabels("cleanup"),
			Spec: batchv1.JobSpec{
				BackoffLimit: &retries,
				Template:     corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: componentLabels("cleanup")}, Spec: spec},
			},
		}, metav1.CreateOptions{})
		if err != nil && !apierrors.IsAlreadyExists(err) { // a request that timed out can succeed later
			return fmt.Errorf("Job for node %s: %w", name, err)
		}
	}
	return nil
}

// checkJobs removes cleaned nodes from the progress, and returns the nodes whose Job still runs. It skips the nodes
// whose Job failed, and with timedOut all that have not finished.
func (p *Plan) checkJobs(ctx context.Context, timedOut bool) (running []string, err error) {
	nodes, err := p.availableNodes(ctx)
	if err != nil {
		return nil, err
	}
	jobs, err := p.jobs(ctx)
	if err != nil {
		return nil, err
	}
	for _, name := range slices.Sorted(maps.Keys(nodes)) {
		switch job := jobs[p.jobName(name)]; {
		case job == nil:
			p.skipped[name] = "its cleanup Job was deleted"
		case job.Status.Succeeded > 0:
			p.progress.Nodes = slices.DeleteFunc(p.progress.Nodes, func(n string) bool { return n == name })
		case slices.ContainsFunc(job.Status.Conditions, func(c batchv1.JobCondition) bool {
			return c.Type == batchv1.JobFailed && c.Status == corev1.ConditionTrue
		}):
			p.skipped[name] = "its cleanup Job failed" + p.jobError(ctx, job)
		case timedOut:
			p.skipped[name] = fmt.Sprintf("its cleanup Job did not finish within %v%s", p.cfg.NodeTimeout, p.jobError(ctx, job))
		default:
			running = append(running, name)
		}
	}
	return running, nil
}

// jobError returns a colon and the error of a Job's container, or else of its last warning. It returns "" if there is
// none or it cannot be read.
func (p *Plan) jobError(ctx context.Context, job *batchv1.Job) string {
	if pods, err := p.core.CoreV1().Pods(p.namespace).List(ctx, metav1.ListOptions{LabelSelector: batchv1.JobNameLabel + "=" + job.Name}); err == nil {
		for _, pod := range pods.Items {
			for _, c := range pod.Status.ContainerStatuses {
				if t := c.State.Terminated; t != nil {
					return fmt.Sprintf(": %q", strings.TrimSpace(cmp.Or(t.Message, t.Reason)))
				}
				if w := c.State.Waiting; w != nil {
					return fmt.Sprintf(": %q", cmp.Or(w.Message, w.Reason))
				}
			}
		}
	}
	events, err := p.core.CoreV1().Events(p.namespace).List(ctx, metav1.ListOptions{FieldSelector: "type=Warning,involvedObject.uid=" + string(job.UID)})
	if err != nil || len(events.Items) == 0 {
		return ""
	}
	return fmt.Sprintf(": %q", events.Items[len(events.Items)-1].Message)
}

// deleteJobs deletes all cleanup Jobs and their pods. One that started later would damage the node's next network.
func (p *Plan) deleteJobs(ctx context.Context) error {
	jobs, err := p.jobs(ctx)
	if err != nil {
		return err
	}
	for _, job := range jobs {
		if err := p.client.Delete(ctx, v1("batch", "jobs"), job); err != nil {
			return err
		}
	}
	return p.deleteOwnPods(ctx, jobComponents)
}
