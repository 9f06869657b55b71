package rollout_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"reflect"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"

	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/takeover/rollout"
	"github.com/causeway-net/causeway/test/sandbox"
)

const (
	allStandby = "/Standby /Standby /Standby"
	onlyB      = "/Standby take/Taken /Standby"
)

func started(t *testing.T) *simulation {
	t.Helper()
	s := simulate(t, takeover.Manifest)
	must(t, patient(t).Start(t.Context(), s.startConfig()))
	return s
}

func statusText(t *testing.T) string {
	t.Helper()
	status, err := patient(t).Status(t.Context())
	must(t, err)
	var text strings.Builder
	status.Print(&text)
	return text.String()
}

func contains(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%q is missing in:\n%s", part, text)
		}
	}
}

// get returns an object or a list as JSON.
func (s *simulation) get(t *testing.T, path string) string {
	t.Helper()
	data, err := s.core.CoreV1().RESTClient().Get().AbsPath(path).SetHeader("Accept", "application/json").DoRaw(t.Context())
	must(t, err)
	return string(data)
}

func (s *simulation) label(t *testing.T, node, value string) {
	t.Helper()
	patch := fmt.Appendf(nil, `{"metadata":{"labels":{%q:%s}}}`, takeover.Label, value)
	_, err := s.core.CoreV1().Nodes().Patch(t.Context(), node, types.MergePatchType, patch, metav1.PatchOptions{})
	must(t, err)
}

// TestRoundTrip starts, takes and reverts all nodes, and aborts. Each command runs twice.
func TestRoundTrip(t *testing.T) {
	for _, installer := range []takeover.Installer{takeover.Manifest, takeover.Operator} {
		t.Run(string(installer), func(t *testing.T) {
			ctx, s := t.Context(), simulate(t, installer)
			start := s.startConfig()
			start.Image, start.PullSecrets = "example.net/causeway:v9", []string{"registry"}
			r, out := command(t, config, rollout.Config{})
			must(t, r.Start(ctx, start))
			contains(t, out.String(), "restarts once", "can remove the affinity", "were skipped: down", "Causeway runs 0 of 4 nodes")
			generation := s.daemonSet(t).Generation
			must(t, patient(t).Start(ctx, s.startConfig()))

			ds := s.daemonSet(t)
			terms := ds.Spec.Template.Spec.Affinity.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution.NodeSelectorTerms
			if ds.Generation != generation || len(terms) != 2 {
				t.Errorf("generation %d, was %d; terms %v", ds.Generation, generation, terms)
			}
			for _, term := range terms {
				if e := term.MatchExpressions; len(e) != 2 || e[1].Key != takeover.Label || e[1].Operator != "DoesNotExist" {
					t.Errorf("term %v", term)
				}
			}
			got, err := rollout.Installed(ctx, config, "kube-system")
			want := rollout.InstallConfig{
				Namespace: "kube-system", Takeover: true, Image: start.Image, PullSecrets: start.PullSecrets, CNIBinDir: "/srv/cni/bin", CNIConfDir: "/srv/cni/net.d",
				IPAutodetection: "first-found", IP6Autodetection: "interface=eth.*", IPForwarding: true, APIHost: "api.example.net", APIPort: "6443",
				BGPSecrets: []string{"tor"}, PodAnnotations: true,
			}
			if err != nil || !reflect.DeepEqual(got, want) {
				t.Errorf("installed %+v, %v; want %+v", got, err, want)
			}

			for range 2 {
				must(t, patient(t).Take(ctx, rollout.Selection{Selector: "up=true"}))
			}
			contains(t, statusText(t), "a\tTaken\tyes\t7\troute reflector\n", "down\tUnknown\tno", "Causeway runs 3 of 4 nodes")
			fails(t, patient(t).Take(ctx, all), "node down", "not Ready")
			fails(t, patient(t).Abort(ctx), "a, b, c", "revert --all")
			for range 2 {
				must(t, patient(t).Revert(ctx, all, true))
			}
			s.expect(t, allStandby)
			contains(t, s.history(), "taken [b c a], at most 1 at a time, pulled [b:calico/cni b:calico/node c:calico/cni c:calico/node a:calico/cni a:calico/node]")

			for range 2 {
				must(t, patient(t).Abort(ctx))
			}
			s.expect(t, "/ / /")
			if got := s.daemonSet(t).Spec.Template.Spec.Affinity; !reflect.DeepEqual(got, s.original) {
				t.Errorf("affinity %v, was %v", got, s.original)
			}
			o, err := s.dynamic.Resource(installations).Get(ctx, "default", metav1.GetOptions{})
			must(t, err)
			if fmt.Sprint(o.Object["spec"]) != "map[variant:Calico]" || len(o.GetAnnotations()) > 0 {
				t.Errorf("Installation %v", o)
			}
			for _, path := range []string{
				"/api/v1/secrets", "/api/v1/configmaps", "/api/v1/serviceaccounts", "/api/v1/pods", "/apis/apps/v1/daemonsets", "/apis/apps/v1/deployments",
				"/apis/coordination.k8s.io/v1/leases", "/apis/rbac.authorization.k8s.io/v1/clusterroles", "/apis/rbac.authorization.k8s.io/v1/roles",
				"/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies",
			} {
				if list := s.get(t, path); strings.Contains(list, `{"name":"causeway`) || strings.Contains(list, "causeway-net.github.io") {
					t.Errorf("after the abort, %s has %s", path, list)
				}
			}
		})
	}
}

func TestStartRefusals(t *testing.T) {
	ctx, s := t.Context(), simulate(t, takeover.Manifest)
	blocked := rollout.StartConfig{Check: func(context.Context, *rest.Config) (takeover.Calico, bool, error) { return s.calico, true, nil }}
	fails(t, patient(t).Start(ctx, blocked), "nothing was changed")
	fails(t, patient(t).Take(ctx, all), "no takeover is in progress")

	s.label(t, "b", `"take"`)
	fails(t, patient(t).Start(ctx, s.startConfig()), "would lose calico-node: b")
	s.label(t, "b", "null")

	external := s.startConfig()
	external.SkipInstall = true
	fails(t, patient(t).Start(ctx, external), "--skip-crds", "cniBinDir: /srv/cni/bin", "- tor", "host: api.example.net")

	s.set("b", noAgent)
	timesOut(t, func(r *rollout.Rollout) error { return r.Start(ctx, s.startConfig()) }, "b: Unknown", "the agent has no pod")
	if ds := s.daemonSet(t); ds.Generation != 1 {
		t.Errorf("calico-node was changed: %v", ds.Spec.Template.Spec.Affinity)
	}
	s.set("b", "")
	must(t, patient(t).Start(ctx, external))
}

// TestFaults runs on one cluster. Each case begins and ends with all nodes in standby.
func TestFaults(t *testing.T) {
	s := started(t)
	run := func(name string, f func(context.Context, *testing.T)) {
		ok := t.Run(name, func(t *testing.T) {
			f(t.Context(), t)
			s.set("b", "")
			must(t, patient(t).Revert(t.Context(), all, false))
			s.expect(t, allStandby)
		})
		if !ok {
			t.FailNow()
		}
	}
	run("bad selections", func(ctx context.Context, t *testing.T) {
		fails(t, patient(t).Take(ctx, named("b", "typo")), `no Linux node "typo"`)
		fails(t, patient(t).Take(ctx, rollout.Selection{Selector: "rack=none"}), "no node matches")
		fails(t, patient(t).Take(ctx, rollout.Selection{Selector: " "}), "blank")
		fails(t, patient(t).Take(ctx, rollout.Selection{}), "--all")
		fails(t, patient(t).Take(ctx, rollout.Selection{All: true, Names: []string{"b"}}), "one way")
		s.expect(t, allStandby)
	})
	run("Calico is uninstalled too early", func(ctx context.Context, t *testing.T) {
		remove := func(crd string) error {
			return s.core.CoreV1().RESTClient().Delete().AbsPath("/apis/apiextensions.k8s.io/v1/customresourcedefinitions", crd).Param("dryRun", "All").Do(ctx).Error()
		}
		sandbox.Until(t, "the CRD is protected", func() bool {
			return strings.Contains(fmt.Sprint(remove("ipamblocks.crd.projectcalico.org")), "Causeway uses Calico's CRDs")
		})
		must(t, remove("installations.operator.tigera.io"))
	})
	run("an unhealthy node stops the rollout", func(ctx context.Context, t *testing.T) {
		s.set("b", noSessions)
		timesOut(t, func(r *rollout.Rollout) error { return r.Take(ctx, all) }, "node b", string(noSessions), "takeover revert b`")
		timesOut(t, func(r *rollout.Rollout) error { return r.Take(ctx, named("c")) }, "waiting for node b", "not changed")
		s.expect(t, onlyB)
	})
	run("the report of a dead agent does not count", func(ctx context.Context, t *testing.T) {
		s.set("b", noAgent)
		sandbox.Until(t, "b is unhealthy", func() bool { return strings.Contains(statusText(t), "b\tStandby\tno") })
		timesOut(t, func(r *rollout.Rollout) error { return r.Take(ctx, named("b")) }, "the agent has no pod", "not changed")
	})
	run("a route reflector is down", func(ctx context.Context, t *testing.T) {
		s.set("a", noCalico)
		defer s.set("a", "")
		sandbox.Until(t, "calico-node has ended", func() bool {
			_, err := s.core.CoreV1().Pods("calico-system").Get(ctx, "a", metav1.GetOptions{})
			return err != nil
		})
		timesOut(t, func(r *rollout.Rollout) error { return r.Take(ctx, named("b")) }, "route reflector a", "not changed")
	})
	run("two commands", func(ctx context.Context, t *testing.T) {
		s.set("b", noSessions)
		first, out := command(t, config, rollout.Config{})
		wait := background(t, func(ctx context.Context) error { return first.Take(ctx, named("b")) })
		out.await(t, string(noSessions))
		second, _ := command(t, config, rollout.Config{LockDuration: time.Minute}) // waits for the next renewal
		fails(t, second.Take(ctx, named("c")), "another command is running")
		fails(t, wait(true), "again to resume")
		s.expect(t, onlyB)
	})
	run("an outage", func(ctx context.Context, t *testing.T) {
		api, down := interruptible()
		r, out := command(t, api, rollout.Config{})
		s.set("b", noSessions)
		wait := background(t, func(ctx context.Context) error { return r.Take(ctx, named("b", "c")) })
		out.await(t, string(noSessions))
		down.Store(true)
		out.await(t, "connection refused")
		s.set("b", "")
		down.Store(false)
		must(t, wait(false))
		s.expect(t, "/Standby take/Taken take/Taken")
	})
	run("another command resumes, and the first loses its lock", func(ctx context.Context, t *testing.T) {
		api, down := interruptible()
		r, out := command(t, api, rollout.Config{})
		s.set("b", noSessions)
		wait := background(t, func(ctx context.Context) error { return r.Take(ctx, named("b", "c")) })
		out.await(t, string(noSessions))
		down.Store(true)
		s.set("b", "")
		// A renewal that began before the outage can still refuse the other command.
		sandbox.Wait{}.Succeeds(t, func() error { return patient(t).Take(ctx, named("b")) })
		down.Store(false)
		fails(t, wait(false), "has taken the lock")
		s.expect(t, onlyB)
	})
	run("Calico's images are gone", func(ctx context.Context, t *testing.T) {
		must(t, patient(t).Take(ctx, named("b")))
		s.set("b", noImage)
		fails(t, patient(t).Revert(ctx, named("b"), true), "calico/cni: ErrImagePull", "not changed")
		s.expect(t, onlyB)
	})
	run("calico-node does not start", func(ctx context.Context, t *testing.T) {
		must(t, patient(t).Take(ctx, named("b")))
		s.set("b", noCalico)
		r, _ := command(t, config, rollout.Config{CalicoTimeout: 200 * time.Millisecond})
		fails(t, r.Revert(ctx, named("b"), true), "calico-node has no pod", "Causeway runs the node again")
		s.expect(t, onlyB)
	})
	run("a revert was interrupted", func(ctx context.Context, t *testing.T) {
		must(t, patient(t).Take(ctx, named("b", "c")))
		s.set("b", retaken)
		s.label(t, "b", `"revert"`)
		s.label(t, "c", `"revert"`)
		s.expect(t, "/Standby revert/Taken revert/Released")
		r, out := command(t, config, rollout.Config{})
		must(t, r.Revert(ctx, all, true))
		contains(t, out.String(), "[1/4] c") // it has no BGP speaker
	})
	run("the affinity is removed", func(ctx context.Context, t *testing.T) {
		must(t, patient(t).Take(ctx, named("b")))
		_, err := s.core.AppsV1().DaemonSets("calico-system").Patch(ctx, "calico-node", types.MergePatchType, []byte(`{"spec":{"template":{"spec":{"affinity":null}}}}`), metav1.PatchOptions{})
		must(t, err)
		contains(t, statusText(t), "Warning: DaemonSet calico-system/calico-node lacks the node affinity")
		fails(t, patient(t).Take(ctx, named("c")), "lacks the node affinity", "takeover start`")
		must(t, patient(t).Start(ctx, s.startConfig()))
		must(t, patient(t).Take(ctx, named("c")))
	})
	run("a BGP password changes", func(ctx context.Context, t *testing.T) {
		_, err := s.core.CoreV1().Secrets("calico-system").Patch(ctx, "tor", types.MergePatchType, []byte(`{"stringData":{"password":"two"}}`), metav1.PatchOptions{})
		must(t, err)
		fails(t, patient(t).Take(ctx, named("b")), "calico-system/tor")
		must(t, patient(t).Start(ctx, s.startConfig()))
		if own, err := s.core.CoreV1().Secrets("kube-system").Get(ctx, "tor", metav1.GetOptions{}); err != nil || string(own.Data["password"]) != "two" {
			t.Errorf("the copy is %v, %v", own, err)
		}
	})

	ctx := t.Context()
	cm, err := s.core.CoreV1().ConfigMaps("kube-system").Get(ctx, takeover.ConfigMap, metav1.GetOptions{})
	must(t, err)
	cm.Data = takeover.State{Stage: takeover.Finishing, Calico: s.calico}.Data()
	_, err = s.core.CoreV1().ConfigMaps("kube-system").Update(ctx, cm, metav1.UpdateOptions{})
	must(t, err)
	for _, err := range []error{patient(t).Start(ctx, s.startConfig()), patient(t).Revert(ctx, all, true), patient(t).Abort(ctx)} {
		fails(t, err, "cannot be undone")
	}
}

// TestInstallAfterTakeover checks that the normal manifest keeps the settings and replaces the takeover's objects.
func TestInstallAfterTakeover(t *testing.T) {
	ctx, s := t.Context(), started(t)
	want, err := rollout.Installed(ctx, config, "kube-system")
	must(t, err)
	want.Takeover = false
	must(t, rollout.Install(ctx, config, want))
	if got, err := rollout.Installed(ctx, config, "kube-system"); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("installed %+v, %v; want %+v", got, err, want)
	}
	// `takeover finish` removes this policy in a later step.
	must(t, s.core.AdmissionregistrationV1().ValidatingAdmissionPolicies().Delete(ctx, "causeway-calico-crds", metav1.DeleteOptions{}))
	for _, path := range []string{"/apis/rbac.authorization.k8s.io/v1/clusterroles", "/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies"} {
		if text := s.get(t, path); strings.Contains(text, "takeover") || strings.Contains(text, "crd.projectcalico.org") || !strings.Contains(text, "causeway-agent-pods") {
			t.Errorf("%s has %s", path, text)
		}
	}
}

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// interruptible returns a configuration whose requests fail while down is set. Its first write of a Node succeeds, but
// the response is lost.
func interruptible() (api *rest.Config, down *atomic.Bool) {
	api, down = rest.CopyConfig(config), &atomic.Bool{}
	var lost atomic.Bool
	api.Wrap(func(next http.RoundTripper) http.RoundTripper {
		return roundTripper(func(r *http.Request) (*http.Response, error) {
			if down.Load() {
				return nil, &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}
			}
			response, err := next.RoundTrip(r)
			if err == nil && r.Method == http.MethodPatch && !lost.Swap(true) {
				response.Body.Close()
				return nil, io.ErrUnexpectedEOF
			}
			return response, err
		})
	})
	return api, down
}
