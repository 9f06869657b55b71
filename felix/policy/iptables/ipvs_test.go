package iptables_test

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/felix/felixtest/kerneltest"
	"github.com/causeway-net/causeway/felix/kernel/owned"
	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/felix/policy/iptables"
	"github.com/causeway-net/causeway/internal/model"
)

// guardIPVS creates the guard table if the Lab has the link of IPVS, and reports whether it has.
func guardIPVS(t testing.TB, l *kerneltest.Lab) bool {
	t.Helper()
	if !l.HasIPVSLink() {
		return false
	}
	marks, err := policy.NewMarks(policy.DefaultMarkMask)
	guard := owned.New(owned.IPVS, slog.New(slog.DiscardHandler), func() {})
	defer guard.Close()
	kerneltest.Must(t, err, l.Within(func() error { return guard.Sync(t.Context(), iptables.IPVSGuard(marks), true) }))
	return true
}

// TestIPVSMirror checks the mirror in the nat table beside the host's firewall, source NAT and a flush.
func TestIPVSMirror(t *testing.T) {
	backends(t, func(t *testing.T, w *world, b iptables.Backend) {
		both := func(arguments ...string) {
			for _, a := range arguments {
				w.Lab.Run(t, "sh", "-ec", "iptables-"+string(b)+" "+a+"; ip6tables-"+string(b)+" "+a)
			}
		}
		w.Lab.Run(t, "ip", "link", "add", "kube-ipvs0", "type", "bridge")
		both("-P INPUT DROP", "-N KUBE-PROXY-FIREWALL", "-A KUBE-PROXY-FIREWALL -p tcp --dport 82 -j DROP",
			"-I INPUT -j KUBE-PROXY-FIREWALL", "-I INPUT -p tcp --dport 9 -j DROP")
		kerneltest.Must(t, w.Engine.SetEndpoint(kerneltest.Pod(0, "app=a")), w.Engine.SetEndpoint(kerneltest.HostEndpoint("*")),
			w.Engine.SetPolicy(kerneltest.Global("out", "app == 'a'", policy.Egress, kerneltest.Port(model.RuleAllow, 6, 80, 82))),
			w.Engine.SetPolicy(kerneltest.Global("in", "has(host)", policy.Ingress, kerneltest.Port(model.RuleAllow, 6, 81, 82))))
		w.start(b)
		w.rig.SetNAT(model.OutgoingNAT{}, model.OutgoingNAT{})
		w.rig.InSync()
		w.Flush()
		w.Expect("Return", "pod0 > host:80 no", "outside > host:81 yes", "outside > host:22 yes", "outside > host:80 no", "outside > host:82 no")
		w.Engine.SetHost(model.HostPolicy{FailsafeIn: []model.FailsafePort{{Protocol: 6, Port: 22}}, EndpointToHost: model.EndpointToHostAccept})
		w.Flush()
		w.Expect("Accept", "pod0 > host:80 yes", "pod0 > host:81 no", "pod0 > host:82 no")

		counters, err := w.rig.Counters(t.Context())
		kerneltest.Must(t, err)
		for _, c := range counters {
			if c.Packets != 1 {
				t.Errorf("%+v: want the one packet that the mirror allowed", c)
			}
		}

		w.rig.took()
		kerneltest.Must(t, w.Engine.SetPolicy(kerneltest.Global("out", "app == 'a'", policy.Egress, kerneltest.Port(model.RuleAllow, 6, 81))))
		w.Flush()
		w.Expect("a changed rule", "pod0 > host:80 no", "pod0 > host:81 yes")
		if written := strings.Join(w.rig.took(), ""); strings.Contains(written, "cali-ipvs") {
			t.Errorf("a change of one policy wrote other chains:\n%s", written)
		}

		w.Backend.Stop()
		both("-t nat -F")
		w.Expect("a flushed nat table", "pod0 > host:81 no", "outside > host:22 yes")
	})
}
