package manifests_test

import (
	"os"
	"path/filepath"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// requireResources checks that each container has CPU and memory in the given part of its resources. A ResourceQuota
// refuses the pod otherwise. It returns the number of containers.
func requireResources(t *testing.T, manifest []byte, part string) (count int) {
	t.Helper()
	for key, o := range objects(t, manifest) {
		for _, list := range []string{"initContainers", "containers"} {
			containers, _, _ := unstructured.NestedSlice(o, "spec", "template", "spec", list)
			for _, c := range containers {
				count++
				container := c.(map[string]any)
				amounts, _, _ := unstructured.NestedMap(container, "resources", part)
				if amounts["cpu"] == nil || amounts["memory"] == nil {
					t.Errorf("%s: container %s has the %s %v", key, container["name"], part, amounts)
				}
			}
		}
	}
	return count
}

// TestResources checks that every container has requests, and that the chart's values can give each one limits.
func TestResources(t *testing.T) {
	files, err := filepath.Glob(filepath.Join(root, "deploy/*.yaml"))
	must(t, err)
	count := 0
	for _, file := range files {
		manifest, err := os.ReadFile(file)
		must(t, err)
		count += requireResources(t, manifest, "requests")
	}
	if count < 9 {
		t.Errorf("the manifests have only %d containers", count)
	}

	args := []string{"--set", "bfd.enabled=true,calicoV1.enabled=true"}
	for _, component := range []string{"agent", "bfd", "controller"} {
		args = append(args, "--set-json", component+`.resources.limits={"cpu":"1","memory":"1Gi"}`)
	}
	manifest, err := template(t, args...)
	must(t, err)
	if count := requireResources(t, manifest, "limits"); count < 5 {
		t.Errorf("the chart has only %d containers", count)
	}
}
