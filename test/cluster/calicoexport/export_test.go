// Package calicoexport_test runs `takeover check` and `export` against a real API server.
package calicoexport_test

import (
	"bytes"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/causeway-net/causeway/takeover/check"
	"github.com/causeway-net/causeway/takeover/detect/detecttest"
	"github.com/causeway-net/causeway/takeover/export"
	"github.com/causeway-net/causeway/test/cluster/apiserver"
	"github.com/causeway-net/causeway/test/cluster/calicocrd"
)

var config *rest.Config

func TestMain(m *testing.M) { apiserver.Main(m, func(c *rest.Config) { config = c }) }

func TestCheckAndExport(t *testing.T) {
	ctx := t.Context()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	report := func(cfg *rest.Config, want string) {
		t.Helper()
		r, err := check.Run(ctx, cfg, "kube-system")
		must(err)
		var text strings.Builder
		if r.Print(&text); !strings.Contains(text.String(), want) {
			t.Fatalf("%q is missing in\n%s", want, &text)
		}
	}
	report(config, "Calico does not run")

	must(calicocrd.Install(ctx, config, 30))
	const accounts = "{apiVersion: v1, kind: ServiceAccount, metadata: {name: default, namespace: default}}\n---\n" +
		"{apiVersion: v1, kind: ServiceAccount, metadata: {name: default, namespace: kube-system}}\n---\n"
	manifests := strings.NewReplacer(", uid: web", "", ", uid: db", "").Replace(detecttest.Fixture(t, "cluster", "manifest", "objects"))
	_, err := apiserver.ApplyYAML(ctx, config, []byte(accounts+manifests))
	must(err)
	report(config, "calico-node is not ready")

	core, err := kubernetes.NewForConfig(config)
	must(err)
	pods, err := core.CoreV1().Pods("").List(ctx, metav1.ListOptions{})
	must(err)
	for _, p := range pods.Items {
		p.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
		if ip := map[string]string{"web": "10.244.0.1", "db": "10.244.0.2"}[p.Name]; ip != "" {
			p.Status.PodIP = ip
		}
		_, err := core.CoreV1().Pods(p.Namespace).UpdateStatus(ctx, &p, metav1.UpdateOptions{})
		must(err)
	}
	report(config, "The addresses of 2 pods in 1 block")
	report(config, "Nothing blocks the takeover")
	stranger := rest.CopyConfig(config)
	stranger.Impersonate.UserName = "developer"
	report(stranger, `User "developer" cannot list resource "daemonsets"`)

	stored, err := export.Read(ctx, config)
	must(err)
	if want := strings.Count(manifests, "crd.projectcalico.org/v1"); len(stored) != want {
		t.Errorf("Read returned %d objects, want %d", len(stored), want)
	}
	m, err := export.Convert(ctx, config, export.Options{Blocks: true})
	must(err)
	if len(m.Objects) != len(stored)-1 {
		t.Errorf("%d of %d objects were converted, want all but the BlockAffinity", len(m.Objects), len(stored))
	}
	var text bytes.Buffer
	must(m.Write(&text))
	must(apiserver.Apply(ctx, config, "../../../deploy/crds"))
	for range 2 { // creates, then updates
		_, err = apiserver.ApplyYAML(ctx, config, text.Bytes())
		must(err)
	}
	report(config, "CRDs of projectcalico.org exist")
}
