package preview

import (
	"fmt"
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/flows/analysis"
	"github.com/causeway-net/causeway/flows/policycmd"
	"github.com/causeway-net/causeway/flows/release"
	"github.com/causeway-net/causeway/internal/datastore/watch/file"
)

// merge is an edit whose result depends on the tool, and may differ from the new manifest.
type merge struct{ name, object, before, after string }

const (
	mergedPolicy   = "apiVersion: networking.k8s.io/v1\nkind: NetworkPolicy\nmetadata: {name: %s%s}\nspec: {%s}"
	mergedService  = "apiVersion: v1\nkind: Service\nmetadata: {name: %s%s}\nspec: {selector: {app: x}, %s}"
	mergedWorkload = "apiVersion: apps/v1\nkind: Deployment\nmetadata: {name: %s%s}\n" +
		"spec: {selector: {matchLabels: {app: x}}, template: {metadata: {labels: {app: x}}, spec: {%s}}}"
	container = "containers: [{name: c, image: none, ports: [%s]}]"
	tcpDNS    = "{name: tcp, port: 53, protocol: TCP, targetPort: 53}"
)

var merges = []merge{
	{"selector", mergedPolicy, "podSelector: {matchLabels: {app: a}}", "podSelector: {matchLabels: {name: a}}"}, // verrazzano#4244
	{"types", mergedPolicy, "podSelector: {}, egress: [{}]", "podSelector: {}"},
	{"account", mergedWorkload, "serviceAccountName: web, " + fmt.Sprintf(container, ""), fmt.Sprintf(container, "")}, // kubernetes#108208
	{"pod-protocols", mergedWorkload, fmt.Sprintf(container, "{name: tcp, containerPort: 53}"), // kubernetes#101393
		fmt.Sprintf(container, "{name: tcp, containerPort: 53}, {name: udp, containerPort: 53, protocol: UDP}")},
	{"service-protocols", mergedService, "ports: [" + tcpDNS + "]", // kubernetes#105610
		"ports: [" + tcpDNS + ", {name: udp, port: 53, protocol: UDP, targetPort: 53}]"},
	{"node-port", mergedService, "type: NodePort, ports: [{port: 80}]", "type: NodePort, ports: [{port: 80, targetPort: 81}]"}, // kubernetes#23551
}

func mergeTemplates(namespace string, second bool) map[string]string {
	out := map[string]string{}
	for _, m := range merges {
		spec := m.before
		if second {
			spec = m.after
		}
		out[m.name+".yaml"] = fmt.Sprintf(m.object, m.name, ", namespace: "+namespace, spec)
	}
	return out
}

// TestMerges_API compares the preview's dry runs with the objects that each tool stores.
func TestMerges_API(t *testing.T) {
	b := up(t, true)
	b.eachTool(t, func(t *testing.T, i *installer, _ int) {
		b.apply(t, "{apiVersion: v1, kind: Namespace, metadata: {name: %s}}", i.namespace)
		i.apply(t, i.render(t, mergeTemplates(i.namespace, false)))
		next := i.render(t, mergeTemplates(i.namespace, true))
		change := analysis.Change{Apply: readRelease(t, next, i.namespace)}
		refusals, err := policycmd.DryRun(t.Context(), b.clients.Dynamic, &change)
		if err != nil || len(refusals) > 0 || len(change.DryRun) != len(merges) {
			t.Fatalf("%d dry runs: %v, %v", len(change.DryRun), refusals, err)
		}
		i.apply(t, next)
		cluster := b.cluster(t)
		for _, stored := range append(cluster.Objects, cluster.Applications...) {
			predicted, found := change.DryRun[stored.Key]
			if found && !reflect.DeepEqual(predicted.Content["spec"], stored.Content["spec"]) {
				t.Errorf("%s:\ndry run: %v\nstored:  %v", stored.Key, predicted.Content["spec"], stored.Content["spec"])
			}
			delete(change.DryRun, stored.Key)
		}
		if len(change.DryRun) > 0 {
			t.Errorf("the cluster lacks %v", change.DryRun)
		}
	})
}

func readRelease(t *testing.T, path, namespace string) []file.Manifest {
	text, err := os.ReadFile(path)
	must(t, err)
	manifests := parse(t, strings.TrimSpace(string(text)))
	for n := range manifests {
		manifests[n], err = release.Normalize(manifests[n], namespace)
		must(t, err)
	}
	return manifests
}
