package detect_test

import (
	"errors"
	"reflect"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/takeover/detect"
	"github.com/causeway-net/causeway/takeover/detect/detecttest"
)

func TestInstallers(t *testing.T) {
	cni := takeover.CNI{Network: "k8s-pod-network", BinDir: "/opt/cni/bin", ConfDir: "/etc/cni/net.d"}
	for fixture, want := range map[string]takeover.Calico{
		"manifest": {Installer: takeover.Manifest, Version: "v3.28.5", Namespace: "kube-system", HealthAddress: "127.0.0.1:9099", CNI: cni},
		"rke2":     {Installer: takeover.RKE2, Version: "v3.30.3", Namespace: "calico-system", NoBGP: true, HealthAddress: "127.0.0.1:9099", CNI: cni},
		"kubespray": {
			Installer: takeover.Kubespray, Version: "v3.26.4", Namespace: "kube-system", NoBGP: true, HealthAddress: "127.0.0.1:9099",
			CNI: takeover.CNI{Network: "cni0", BinDir: cni.BinDir, ConfDir: cni.ConfDir},
		},
		"operator": {
			Installer: takeover.Operator, Version: "v3.32.1", Namespace: "calico-system", HealthAddress: "127.0.0.1:9199",
			CNI: takeover.CNI{Network: cni.Network, BinDir: "/var/lib/cni/bin", ConfDir: cni.ConfDir, MTU: 1400, IPForwarding: true},
		},
	} {
		got, err := detect.Detect(t.Context(), detecttest.NewServer(t, detecttest.Fixture(t, "cluster", fixture)).Config)
		if got.Env, want.DaemonSet = nil, "calico-node"; err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %v\n got %+v\nwant %+v", fixture, err, got, want)
		}
	}
	if _, err := detect.Detect(t.Context(), detecttest.NewServer(t, detecttest.Fixture(t, "cluster")).Config); !errors.Is(err, detect.ErrNoCalico) {
		t.Errorf("without Calico: %v", err)
	}
}

func TestEnvironment(t *testing.T) {
	const manifests = `{apiVersion: v1, kind: ConfigMap, metadata: {name: felix, namespace: net}, data: {VXLANPORT: "8472", VXLANVNI: "1", LOGPREFIX: x}}
---
{apiVersion: apps/v1, kind: DaemonSet, metadata: {name: node, namespace: net}, spec: {template: {spec: {containers: [{name: calico-node,
  envFrom: [{prefix: FELIX_, configMapRef: {name: felix}}, {configMapRef: {name: absent, optional: true}}],
  env: [
    {name: FELIX_VXLANVNI, value: "2"},
    {name: FELIX_LOGPREFIX, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}},
    {name: EXPANDED, value: "$(FELIX_VXLANVNI) $$(FELIX_VXLANVNI) $(UNSET)"},
    {name: KEY, valueFrom: {configMapKeyRef: {name: felix, key: VXLANPORT}}},
    {name: OPTIONAL, valueFrom: {configMapKeyRef: {name: felix, key: absent, optional: true}}},
    {name: HIDDEN, valueFrom: {secretKeyRef: {name: s, key: k}}},
    {name: ETCD_PASSWORD, value: hunter2}, {name: https_proxy, value: "http://user:hunter2@proxy"}]}]}}}}
`
	got, err := detect.Detect(t.Context(), detecttest.NewServer(t, manifests).Config)
	want := map[string]string{"FELIX_VXLANPORT": "8472", "FELIX_VXLANVNI": "2", "EXPANDED": "2 $(FELIX_VXLANVNI) $(UNSET)", "KEY": "8472"}
	if err != nil || !reflect.DeepEqual(got.Env, want) || got.HealthAddress != "" {
		t.Errorf("%+v, %v", got, err)
	}
	for old, missing := range map[string]string{"name: absent, optional: true": "net/absent", "key: absent, optional: true": `no key "absent"`} {
		_, err := detect.Detect(t.Context(), detecttest.NewServer(t, strings.Replace(manifests, old, strings.TrimSuffix(old, ", optional: true"), 1)).Config)
		if err == nil || !strings.Contains(err.Error(), missing) {
			t.Errorf("want an error with %s, got %v", missing, err)
		}
	}
}
