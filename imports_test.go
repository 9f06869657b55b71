package causeway_test

import (
	"encoding/json"
	"io"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

const module = "github.com/causeway-net/causeway/"

// rule forbids packages at or below from to import packages at or below a path in never, except those in but.
type rule struct {
	from  string
	never []string
	but   []string
	why   string
}

var rules = []rule{
	{"internal/model", []string{"*"}, []string{"std"}, "the vocabulary depends on nothing"},
	{"internal/numbers", []string{"*"}, nil, "every package may import it"},
	{"internal/match/selector", []string{"*"}, []string{"std", "internal/model"}, "pure"},
	{"bgp/bfd", []string{"ipam", "felix", "cni-plugin"}, nil, "the top-level components are independent"},
	{"bgp", []string{"ipam", "felix", "cni-plugin", "cmd", "test"}, nil, "the top-level components are independent"},
	{"ipam", []string{"bgp", "felix", "cni-plugin", "cmd", "test"}, nil, "the top-level components are independent"},
	{"felix", []string{"bgp", "ipam", "cni-plugin", "cmd", "test"}, nil, "the top-level components are independent"},
	{"cni-plugin", []string{"bgp", "ipam", "felix", "cmd", "test"}, nil, "the top-level components are independent"},
	{"flows", []string{"bgp", "ipam", "cni-plugin", "cmd", "test"}, nil, "flow records read the dataplane and the datastore"},
	{"takeover", []string{"cmd", "test"}, nil, "imports point down"},
	{"takeover", []string{"felix/*"}, nil, "package felix is the dataplane's front"},
	{"takeover", []string{"bgp"}, []string{"bgp/bfd/control"}, "the agent runs BGP"},
	{"internal", []string{"bgp", "ipam", "felix", "cni-plugin", "cmd", "test"}, nil, "imports point down"},
	{"api", []string{"bgp", "ipam", "felix", "cni-plugin", "cmd", "test", "internal"}, nil, "imports point down"},
	{"cmd/causeway", []string{"felix/*"}, nil, "package felix is the dataplane's front"},
	{"cmd/causeway", []string{"bgp/gateway", "bgp/gobgp", "bgp/services", "bgp/unnumbered", "bgp/watchdog"}, nil, "bgp/controlplane is the front of BGP"},
	{"cmd/causeway", []string{"internal/datastore/watch"}, []string{"internal/datastore/watch/source"}, "internal/datastore/watch/source is the datastore's front"},
	{"bgp/controlplane", []string{"internal/datastore/watch", "internal/datastore/node"}, nil, "BGP works from the snapshot"},
	{"felix", []string{"internal/datastore/watch/*", "internal/datastore/node"}, nil, "the dataplane works from snapshots and policy updates"},
	{"felix/kernel", []string{"felix/features", "felix/policy"}, nil, "the writers know no feature"},
	{"felix/routing", []string{"felix/features"}, nil, "features are optional"},
	{"felix/policy", []string{"felix/features"}, nil, "features are optional"},
	{"cni-plugin", []string{"internal/datastore/watch", "internal/datastore/kubeapi"}, nil, "a CNI ADD gets the pod's metadata through one function"},
	{"cni-plugin/wire", []string{"*"}, []string{"std", "cni-plugin/wire"}, "linked into the plugin"},
	{"cni-plugin/client", []string{"*"}, []string{"std", "cni-plugin/wire"}, "linked into the plugin"},
	{"cmd/causeway-cni", []string{"*"}, []string{"std", "cni-plugin/wire", "cni-plugin/client", "internal/process/release"}, "starts in a millisecond"},
}

// exact rules hold for one package and not for those below it.
var exact = []rule{
	{"bgp", []string{"*"}, []string{"std", "internal/model", "internal/text/plural", "internal/match/selector"}, "pure"},
	{"bgp/bfd", []string{"*"}, []string{"std"}, "pure"},
	{"bgp/sanitize", []string{"*"}, []string{"std"}, "pure"},
	{"felix/routing/dataplane", []string{"*"}, []string{"std", "internal/model", "internal/match/selector"}, "pure"},
	{"internal/match/domain", []string{"*"}, []string{"std"}, "pure"},
	{"felix/features/dnspolicy/cache", []string{"*"}, []string{"std", "internal/match/domain", "internal/model", "felix/policy$"}, "pure"},
	{"felix/policy", []string{"*"}, []string{"std", "internal/match/domain", "internal/model", "internal/match/selector"}, "pure"},
	{"felix/policy/frame", []string{"*"}, []string{"std", "internal/model", "felix/policy$"}, "pure"},
	{"felix/policy/trace", []string{"*"}, []string{"std", "internal/match/domain", "internal/model", "felix/policy$"}, "pure"},
	{"internal/datastore/watch/egressresolver", []string{"*"}, []string{"std", "internal/model", "internal/match/selector"}, "pure"},
	{"internal/kernel/nodeaddr", []string{"*"}, []string{"std"}, "pure"},
	{"internal/text/plural", []string{"*"}, []string{"std"}, "pure"},
}

// soleImporters names, for an outside module, the only packages that may import it.
var soleImporters = map[string][]string{
	"github.com/osrg/gobgp":         {"bgp/gobgp", "bgp/speaker", "test"},
	"k8s.io/client-go":              {"internal/datastore/kubeapi", "internal/ctl/fleet", "internal/ctl/helmhook", "internal/ctl/installed", "internal/ctl/uninstall", "internal/datastore/watch/kube", "ipam/kube", "internal/datastore/node", "ipam/controller", "internal/controller", "takeover", "flows/query", "flows/policycmd", "cmd/causeway", "cmd/causewayctl", "test"},
	"github.com/coreos/go-iptables": {"felix/policy/iptables", "test"},
	"golang.zx2c4.com/wireguard":    {"felix/features/wireguard", "test"},
}

// restricted lists, for a directory of this module, the only packages outside of it that may import from it.
var restricted = map[string][]string{
	"felix/diagnostics":   {"felix", "felix/felixtest/kerneltest"},
	"internal/ctl":        {"cmd/causewayctl", "flows/query", "flows/flowscmd", "flows/policycmd", "flows/servicemap"},
	"flows":               {"cmd/causeway", "cmd/causewayctl"},
	"bgp/controlplane":    {"cmd/causeway"},
	"takeover":            {"cmd/causeway", "cmd/causewayctl"},
	"takeover/supervisor": {"cmd/causeway"},
}

func under(pkg, path string) bool { return pkg == path || strings.HasPrefix(pkg, path+"/") }

func isStd(pkg string) bool {
	first, _, _ := strings.Cut(pkg, "/")
	return !strings.Contains(first, ".")
}

func (r rule) broken(imp string) bool {
	in, local := strings.CutPrefix(imp, module)
	if in == "internal/numbers" { // it has only constants
		return false
	}
	match := func(path string) bool {
		switch path {
		case "*":
			return true
		case "std":
			return !local && isStd(imp)
		}
		if pkg, alone := strings.CutSuffix(path, "$"); alone {
			return local && in == pkg
		}
		if parent, below := strings.CutSuffix(path, "/*"); below {
			return local && strings.HasPrefix(in, parent+"/")
		}
		return local && under(in, path)
	}
	return slices.ContainsFunc(r.never, match) && !slices.ContainsFunc(r.but, match)
}

// sandboxForTests reports whether imp is test/sandbox and pkg is a package that only tests import.
func sandboxForTests(pkg, imp string) bool {
	return imp == module+"test/sandbox" && (pkg == "felix/felixtest/kerneltest" || pkg == "ipam/ipamtest")
}

// violations lists what the import of imp by the package pkg of this module breaks.
func violations(pkg, imp string) []string {
	var out []string
	for _, r := range rules {
		if under(pkg, r.from) && r.broken(imp) && !sandboxForTests(pkg, imp) {
			out = append(out, pkg+" imports "+imp+", which "+r.from+" must not: "+r.why)
		}
	}
	for _, r := range exact {
		if pkg == r.from && r.broken(imp) {
			out = append(out, pkg+" imports "+imp+", which "+r.from+" must not: "+r.why)
		}
	}
	for dir, allowed := range restricted {
		if under(imp, module+dir) && !under(pkg, dir) && !under(pkg, "test") && !slices.Contains(allowed, pkg) {
			out = append(out, pkg+" imports "+imp+", which only "+strings.Join(allowed, ", ")+" may")
		}
	}
	for mod, who := range soleImporters {
		if under(imp, mod) && !slices.ContainsFunc(who, func(w string) bool { return under(pkg, w) }) {
			out = append(out, pkg+" imports "+imp+", which only "+strings.Join(who, ", ")+" may")
		}
	}
	return out
}

// TestImports checks the imports of every package of this module, without its tests.
func TestImports(t *testing.T) {
	out, err := exec.Command("go", "list", "-json=ImportPath,Imports", "./...").Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	n := 0
	for dec := json.NewDecoder(strings.NewReader(string(out))); ; {
		var p struct {
			ImportPath string
			Imports    []string
		}
		if err := dec.Decode(&p); err == io.EOF {
			break
		} else if err != nil {
			t.Fatal(err)
		}
		n++
		for _, imp := range p.Imports {
			for _, v := range violations(strings.TrimPrefix(p.ImportPath, module), imp) {
				t.Error(v)
			}
		}
	}
	if n < 30 {
		t.Fatalf("go list named %d packages only", n)
	}
}

// TestImportRulesBite checks that forbidden imports are reported.
func TestImportRulesBite(t *testing.T) {
	for pkg, imp := range map[string]string{
		"internal/model":           "k8s.io/api/core/v1",
		"bgp":                      module + "ipam",
		"bgp/gobgp":                module + "felix/routing/route",
		"ipam/file":                module + "bgp",
		"felix/routing/route":      "github.com/osrg/gobgp/v3/api",
		"felix/routing/dataplane":  "github.com/vishvananda/netlink",
		"cni-plugin/server":        module + "ipam",
		"cni-plugin/client":        "github.com/vishvananda/netlink",
		"cmd/causeway-cni":         module + "internal/model",
		"internal/datastore/watch": module + "cmd/causeway",
		"internal/datastore/node":  module + "ipam",
		"ipam/kube":                module + "test/sandbox",
		"cmd/causeway":             module + "felix/routing/route",
		"felix/policy/enforce":     module + "felix/diagnostics/denied",
		"internal/status":          module + "internal/ctl/fleet",
		"felix":                    module + "internal/datastore/watch/kube",
		"cni-plugin/veth":          "k8s.io/client-go/rest",

		"internal/calico/takeover": module + "felix",
		"internal/ctl/uninstall":   module + "takeover/rollout",
		"ipam/controller":          module + "takeover/mirror",
		"cmd/causewayctl":          module + "takeover/supervisor",
		"takeover/supervisor":      module + "felix/handover",
		"takeover/check":           module + "bgp",
		"takeover/controller":      module + "bgp/bfd/server",
		"takeover/detect":          module + "test/sandbox",
		"takeover/removal":         "github.com/coreos/go-iptables/iptables",
	} {
		if len(violations(pkg, imp)) == 0 {
			t.Errorf("%s may import %s", pkg, imp)
		}
	}
	for pkg, imp := range map[string]string{
		"bgp":               module + "internal/match/selector",
		"bgp/gobgp":         "github.com/osrg/gobgp/v3/api",
		"cmd/causeway":      module + "ipam",
		"cmd/causeway-cni":  module + "cni-plugin/client",
		"cni-plugin/server": module + "internal/model",

		"cmd/causewayctl":     module + "takeover/rollout",
		"test/cluster":        module + "takeover/detect",
		"takeover/supervisor": module + "bgp/bfd/control",
		"takeover/check":      module + "felix",
	} {
		if v := violations(pkg, imp); len(v) != 0 {
			t.Errorf("%v", v)
		}
	}
}

// TestAgentLinksNoClientset checks the rule of package builtin, also for the imports of libraries.
func TestAgentLinksNoClientset(t *testing.T) {
	out, err := exec.Command("go", "list", "-deps", "./cmd/causeway").Output()
	if err != nil || !strings.Contains(string(out), "k8s.io/client-go/rest") {
		t.Fatalf("go list: %v", err)
	}
	if strings.Contains(string(out), "k8s.io/client-go/kubernetes") {
		t.Error("cmd/causeway links all API groups of Kubernetes; use internal/datastore/kubeapi/builtin")
	}
}
