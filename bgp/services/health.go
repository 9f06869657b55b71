package services

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"time"
)

// kubeProxyHealth is the body of kube-proxy's /healthz and /livez (pkg/proxy/healthcheck/proxy_health.go, Kubernetes
// 1.34 to 1.37). The HTTP status alone is misleading in three ways:
//   - It is 200 from the start, before kube-proxy has written any rule.
//   - It is 503 on a node that is marked for deletion, where Local Services are still served.
//   - It is 503 if the rules of either address family are outdated.
type kubeProxyHealth struct {
	Healthy      *bool `json:"healthy"` // nil: the response is not kube-proxy's
	NodeEligible *bool `json:"nodeEligible"`
	Status       map[string]struct {
		// LastUpdated is set when kube-proxy starts and after each sync.
		LastUpdated time.Time `json:"lastUpdated"`
		Healthy     bool      `json:"healthy"`
	} `json:"status"`
}

var familyNames = [2]string{"IPv4", "IPv6"}

// familyHealth is the state of the service proxy for one address family.
type familyHealth struct {
	good    time.Time // last successful probe; zero: none
	trouble string    // result of the last probe if it failed

	synced      bool      // kube-proxy has written its rules
	lastUpdated time.Time // of the previous probe
	rulesRead   time.Time // when the kernel was last searched for the rules
}

// probe queries the proxy's health for the given families. Only one probe runs at a time.
func (p *proxy) probe(ctx context.Context, needed [2]bool) {
	p.mu.Lock()
	families := p.families
	p.mu.Unlock()
	res, err := p.get(ctx, p.url, needed[0] && !families[0].synced || needed[1] && !families[1].synced)
	var health kubeProxyHealth
	if err == nil && json.Unmarshal(res.body, &health) != nil {
		health = kubeProxyHealth{}
	}
	for i := range families {
		f := &families[i]
		if !needed[i] {
			*f = familyHealth{}
			continue
		}
		if !f.good.IsZero() && time.Since(f.good) >= p.grace {
			f.good, f.synced = time.Time{}, false // the next kube-proxy may start without rules
		}
		switch {
		case err != nil:
			f.trouble = err.Error()
		case health.Healthy != nil:
			f.trouble = p.kubeProxyTrouble(ctx, f, i, &health, res.reused)
		case res.status != http.StatusOK:
			f.trouble = fmt.Sprintf("%s answers %d %s", p.url, res.status, http.StatusText(res.status))
		default:
			f.trouble, f.synced = "", true
		}
		if f.trouble == "" {
			f.good = time.Now()
		}
	}
	if ctx.Err() != nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.families = families
	if p.since.IsZero() {
		p.since = time.Now()
	}
	if err == nil {
		p.ineligible = health.NodeEligible != nil && !*health.NodeEligible
	}
}

// kubeProxyTrouble returns why kube-proxy does not serve a family, or "". sameProcess is set if the previous probe
// reached the same kube-proxy.
func (p *proxy) kubeProxyTrouble(ctx context.Context, f *familyHealth, i int, health *kubeProxyHealth, sameProcess bool) string {
	status, runs := health.Status[familyNames[i]]
	previous := f.lastUpdated
	f.lastUpdated = status.LastUpdated
	switch {
	case !runs:
		return "kube-proxy does not run for " + familyNames[i]
	case !status.Healthy:
		return "kube-proxy cannot update its " + familyNames[i] + " rules"
	case f.synced:
		return ""
	case sameProcess && !previous.IsZero() && status.LastUpdated.After(previous):
		f.synced = true
		return ""
	}
	// A kube-proxy that synced before the first probe shows its next sync only after its syncPeriod, by default 30 s.
	trouble := "kube-proxy has not written its " + familyNames[i] + " rules yet"
	if p.hasRules == nil || time.Since(f.rulesRead) < lookEvery {
		return trouble
	}
	ctx, cancel := context.WithTimeout(ctx, rulesTimeout)
	defer cancel()
	found, err := p.hasRules(ctx, i == 1)
	f.rulesRead, f.synced = time.Now(), found
	switch {
	case found:
		return ""
	case err != nil:
		return trouble + ", or they cannot be read: " + err.Error()
	}
	return trouble
}
