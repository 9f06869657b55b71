package controller_test

import (
	"context"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// controllerManager creates the mirror pod of a kube-controller-manager.
func (c *cluster) controllerManager(command, args []string) {
	c.Helper()
	pods := c.Core.CoreV1().Pods("kube-system")
	pod, err := pods.Create(c.ctx, &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Name: "kube-controller-manager-a", Labels: map[string]string{"component": "kube-controller-manager"}},
		Spec:       corev1.PodSpec{Containers: []corev1.Container{{Name: "c", Image: "none", Command: command, Args: args}}},
	}, metav1.CreateOptions{})
	c.must(err)
	c.Cleanup(func() { c.must(pods.Delete(context.WithoutCancel(c.ctx), pod.Name, *metav1.NewDeleteOptions(0))) })
}

// k3sServer creates the Node of a k3s server.
func (c *cluster) k3sServer(args, podCIDR string) {
	c.Helper()
	_, err := c.Core.CoreV1().Nodes().Create(c.ctx, &corev1.Node{
		ObjectMeta: metav1.ObjectMeta{
			Name: "a", Labels: map[string]string{"node-role.kubernetes.io/control-plane": "true"}, Annotations: map[string]string{"k3s.io/node-args": args},
		},
		Spec: corev1.NodeSpec{PodCIDR: podCIDR},
	}, metav1.CreateOptions{})
	c.must(err)
}

// TestDistributions checks the default pools of clusters that have no ConfigMap of kubeadm.
func TestDistributions(t *testing.T) {
	for name, s := range map[string]struct {
		create func(*cluster)
		want   string
	}{
		"k3s":            {func(c *cluster) { c.k3sServer(`["server","--flannel-backend","none"]`, "10.42.0.0/24") }, "10.42.0.0/16"},
		"k3s, IPv6 only": {func(c *cluster) { c.k3sServer(`["server"]`, "fd00:42::/64") }, "fd00:42::/56"},
		"k3s, dual stack": {func(c *cluster) {
			c.k3sServer(`["server","--cluster-cidr","10.40.0.0/14","--cluster-cidr","2001:db8::/56"]`, "10.42.0.0/24")
		}, "10.40.0.0/14 2001:db8::/56"},
		"RKE2": {func(c *cluster) {
			c.controllerManager([]string{"kube-controller-manager"}, []string{"--allocate-node-cidrs=true", "--cluster-cidr=10.42.0.0/16"})
		}, "10.42.0.0/16"},
		"Talos": {func(c *cluster) {
			c.controllerManager([]string{"/usr/local/bin/kube-controller-manager", "--cluster-cidr=10.244.0.0/16,fc00:db8:10::/56"}, nil)
		}, "10.244.0.0/16 fc00:db8:10::/56"},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t)
			s.create(c)
			c.ready(c.replica(defaults))
			list, err := c.pools.List(c.ctx, metav1.ListOptions{})
			c.must(err)
			var got []string
			for i := range list.Items {
				got = append(got, list.Items[i].Spec.CIDR)
			}
			if strings.Join(got, " ") != s.want {
				t.Errorf("pools %v, want %s", got, s.want)
			}
		})
	}
	t.Run("k3s with another range than its default", func(t *testing.T) {
		c := newCluster(t)
		c.k3sServer(`["server"]`, "10.50.0.0/24")
		c.refuses(c.replica(defaults), "--ipv4-pool")
	})
}
