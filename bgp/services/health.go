package services

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"time"
)

// kubeProxyHealth is the body of kube-proxy's /healthz and /livez (pkg/proxy/healthcheck/proxy_health.go). Before
// Kubernetes 1.33 it has neither Healthy nor Status. The HTTP status alone is misleading in three ways:
//   - It is 200 from the start, before kube-proxy has written any rule.
//   - It is 503 on a node that is marked for deletion, where Local Services are still served.
//   - It is 503 if the rules of either address family are outdated.
type kubeProxyHealth struct {
	Healthy      *bool `json:"healthy"` // nil: an older kube-proxy, or another proxy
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
	lastHealthy time.Time // time of the last successful probe; zero if none
	failure     string    // why the last probe failed

	synced      bool      // kube-proxy has written its rules
	lastUpdated time.Time // LastUpdated in the previous response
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
	older := err == nil && health.Healthy == nil && health.NodeEligible != nil
	if older && !*health.NodeEligible && strings.HasSuffix(p.url, "/healthz") {
		// Only /livez shows whether the rules of a node that is marked for deletion are current.
		res, err = p.get(ctx, strings.TrimSuffix(p.url, "healthz")+"livez", false)
	}
	for i := range families {
		f := &families[i]
		if !needed[i] {
			*f = familyHealth{}
			continue
		}
		if !f.lastHealthy.IsZero() && time.Since(f.lastHealthy) >= p.grace {
			f.lastHealthy, f.synced = time.Time{}, false // the next kube-proxy may start without rules
		}
		switch {
		case err != nil:
			f.failure = err.Error()
		case health.Healthy != nil:
			f.failure = p.kubeProxyFailure(ctx, f, i, &health, res.reused)
		case res.status != http.StatusOK:
			f.failure = fmt.Sprintf("%s returned %d %s", p.url, res.status, http.StatusText(res.status))
		case older && !f.synced:
			f.failure = p.rulesFailure(ctx, f, i)
		default:
			f.failure, f.synced = "", true
		}
		if f.failure == "" {
			f.lastHealthy = time.Now()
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

// kubeProxyFailure returns why kube-proxy does not serve family i, or "" if it does. sameProcess is set if the previous
// probe reached the same kube-proxy process.
func (p *proxy) kubeProxyFailure(ctx context.Context, f *familyHealth, i int, health *kubeProxyHealth, sameProcess bool) string {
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
	return p.rulesFailure(ctx, f, i)
}

// rulesFailure searches the kernel for kube-proxy's rules of family i. It returns "" if they exist.
func (p *proxy) rulesFailure(ctx context.Context, f *familyHealth, i int) string {
	failure := "kube-proxy has not written its " + familyNames[i] + " rules yet"
	if p.hasRules == nil || time.Since(f.rulesRead) < probeInterval {
		return failure
	}
	ctx, cancel := context.WithTimeout(ctx, rulesTimeout)
	defer cancel()
	found, err := p.hasRules(ctx, i == 1)
	f.rulesRead, f.synced = time.Now(), found
	switch {
	case found:
		return ""
	case err != nil:
		return failure + ", or they cannot be read: " + err.Error()
	}
	return failure
}
