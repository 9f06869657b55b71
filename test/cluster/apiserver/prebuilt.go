package apiserver

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
)

// PrebuiltVar is the environment variable that names a directory of ready-made programs, such as the server binaries
// of a Kubernetes release. They are used instead of the programs in Bin, and `make kubernetes` does not build them.
const PrebuiltVar = "CAUSEWAY_KUBERNETES_PREBUILT"

// Kubernetes lists the programs of Kubernetes itself that the tests run.
var Kubernetes = []string{"kube-apiserver", "kube-controller-manager", "kube-scheduler", "kube-proxy", "kubelet", "kubectl"}

// Prebuilt returns the path of a ready-made program, and whether it exists.
func Prebuilt(name string) (string, bool) {
	dir := os.Getenv(PrebuiltVar)
	if dir == "" {
		return "", false
	}
	path := filepath.Join(dir, name)
	_, err := os.Stat(path)
	return path, err == nil
}

// Program returns the path of a program: the ready-made one if it exists, otherwise the one in Bin.
func Program(name string) string {
	if path, ok := Prebuilt(name); ok {
		return path
	}
	return filepath.Join(Bin(), name)
}

// CheckPrebuilt returns an error if the directory of PrebuiltVar lacks a program of Kubernetes. The tests would
// otherwise run another version than the requested one, or a mix of two.
func CheckPrebuilt() error {
	dir := os.Getenv(PrebuiltVar)
	if dir == "" {
		return nil
	}
	if !filepath.IsAbs(dir) {
		return fmt.Errorf("%s=%s: use an absolute path", PrebuiltVar, dir)
	}
	missing := slices.DeleteFunc(slices.Clone(Kubernetes), func(name string) bool {
		_, ok := Prebuilt(name)
		return ok
	})
	if len(missing) > 0 {
		return fmt.Errorf("%s=%s lacks %v: add them, or unset the variable to build Kubernetes from source", PrebuiltVar, dir, missing)
	}
	return nil
}
