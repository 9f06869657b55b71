package rollout

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/causeway-net/causeway/internal/datastore/kubeapi/admin"
)

const pullSelector = "app.kubernetes.io/name=causeway,app.kubernetes.io/component=image-pull"

// pullImages makes the kubelet pull calico-node's images. It may have removed them while they were unused.
func (r *Rollout) pullImages(ctx context.Context, node string) error {
	var pod *corev1.Pod
	err := r.retrier.Retry(ctx, func() error {
		ds, err := r.calicoDaemonSet(ctx)
		if err == nil {
			pod = pullPod(ds, node)
		}
		return err
	})
	if err != nil {
		return err
	}
	pods := r.core.CoreV1().Pods(pod.Namespace)
	remove := func() error {
		return r.retrier.Retry(ctx, func() error { return admin.IgnoreNotFound(pods.Delete(ctx, pod.Name, *metav1.NewDeleteOptions(0))) })
	}
	if err := remove(); err != nil { // that of an interrupted command
		return err
	}
	err = r.retrier.Wait(ctx, r.cfg.Timeout, func() (string, error) {
		actual, err := pods.Get(ctx, pod.Name, metav1.GetOptions{})
		if apierrors.IsNotFound(err) {
			actual, err = pods.Create(ctx, pod, metav1.CreateOptions{})
		}
		if err != nil {
			return "", err
		}
		return pullProgress(actual)
	})
	if removal := remove(); err == nil {
		return removal
	}
	return fmt.Errorf("pull Calico's images: %w\nThe node was not changed. If it has the images, add --skip-image-pull", err)
}

// pullPod has a container for each image of ds. Their command does not exist, so no code from the images runs.
func pullPod(ds *appsv1.DaemonSet, node string) *corev1.Pod {
	of, sum := ds.Spec.Template.Spec, sha256.Sum256([]byte(node))
	pod := &corev1.Pod{
		Name: fmt.Sprintf("causeway-image-pull-%x", sum[:5]), Namespace: ds.Namespace,
		Labels: map[string]string{"app.kubernetes.io/name": "causeway", "app.kubernetes.io/component": "image-pull"},
		Spec: corev1.PodSpec{
			NodeName: node, HostNetwork: true, RestartPolicy: corev1.RestartPolicyNever, PriorityClassName: of.PriorityClassName,
			ImagePullSecrets: of.ImagePullSecrets, ServiceAccountName: of.ServiceAccountName, AutomountServiceAccountToken: new(false),
			Tolerations: []corev1.Toleration{{Operator: corev1.TolerationOpExists}},
		},
	}
	for _, c := range slices.Concat(of.InitContainers, of.Containers) {
		if !slices.ContainsFunc(pod.Spec.Containers, func(other corev1.Container) bool { return other.Image == c.Image }) {
			pod.Spec.Containers = append(pod.Spec.Containers, corev1.Container{
				Name: c.Name, Image: c.Image, ImagePullPolicy: c.ImagePullPolicy, Command: []string{"/causeway-image-pull"},
				Resources: pullResources(),
			})
		}
	}
	return pod
}

// pullResources satisfies a ResourceQuota on requests or limits. The limits suffice for the runtime's attempt to start.
func pullResources() corev1.ResourceRequirements {
	return corev1.ResourceRequirements{
		Requests: corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("10m"), corev1.ResourceMemory: resource.MustParse("16Mi")},
		Limits:   corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("100m"), corev1.ResourceMemory: resource.MustParse("64Mi")},
	}
}

// pullProgress returns the pull that is in progress, or "" if the node has all images.
func pullProgress(pod *corev1.Pod) (pending string, err error) {
	for _, c := range pod.Spec.Containers {
		var status corev1.ContainerStatus
		if i := slices.IndexFunc(pod.Status.ContainerStatuses, func(s corev1.ContainerStatus) bool { return s.Name == c.Name }); i >= 0 {
			status = pod.Status.ContainerStatuses[i]
		}
		waiting := ptr.Deref(status.State.Waiting, corev1.ContainerStateWaiting{})
		switch waiting.Reason {
		case "CreateContainerError", "RunContainerError": // these steps follow the pull
		case "ErrImagePull", "ImagePullBackOff", "ErrImageNeverPull", "InvalidImageName":
			return "", fmt.Errorf("%s: %s: %s", c.Image, waiting.Reason, waiting.Message)
		default:
			if status.ImageID == "" && status.ContainerID == "" && pending == "" {
				pending = "pulling " + c.Image
			}
		}
	}
	if pending != "" && pod.Status.Phase == corev1.PodFailed {
		return "", fmt.Errorf("the kubelet rejected the pod %s/%s: %s", pod.Namespace, pod.Name, pod.Status.Message)
	}
	return pending, nil
}
