// Package manual runs the commands of the manual on the test cluster, in an unpacked archive of a release's manifests.
package manual

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/test/cluster"
	docspage "github.com/causeway-net/causeway/test/docs/page"
	"github.com/causeway-net/causeway/test/sandbox"
)

const (
	root     = "../../.."
	tutorial = "get-started/tutorial.md"
	// machinesGuide needs KubeVirt. TestLongGuide in test/topology/virtcontroller runs it.
	machinesGuide = "guides/virtual-machines.md"
	// linksGuide needs two uplinks. TestLongGuide in test/topology/lossy runs it.
	linksGuide = "guides/lossy-links.md"
	// gitHeading begins the part of the GitOps guide that needs Flux or Argo CD. test/cluster/gitops runs it.
	gitHeading = "## Commit the files"
	// typingTime lets a change reach the nodes before the next command, whose connection may be made only once.
	typingTime = time.Second
)

var wait = flag.Duration("wait", time.Minute, "time until a command must have the page's output")

// pages follow the tutorial in this order. The preview needs the flow records, and GitOps a cluster without Causeway.
var pages = []string{
	"guides/metallb.md", "guides/ipv6.md",
	"guides/services.md", "guides/ip-pools.md", "guides/statefulsets.md",
	"guides/network-policy.md", "guides/tiers.md", "guides/host-endpoints.md",
	"guides/dns-policy.md", "guides/explain.md",
	"troubleshooting/README.md", "troubleshooting/problems.md", "troubleshooting/connections.md", "guides/flows.md",
	"guides/policy-preview.md", "guides/monitoring.md", "guides/egress.md", "guides/backup.md", "guides/upgrade.md",
	"guides/offload.md", "guides/tunnels.md",
	"guides/maintenance.md", "guides/encryption.md", "guides/bgp.md", "guides/uninstall.md", "guides/gitops.md",
}

func TestMain(m *testing.M) {
	cluster.Reexec()
	os.Exit(m.Run())
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func readPage(t *testing.T, page string) string {
	text, err := os.ReadFile(filepath.Join(root, "docs", page))
	must(t, err)
	return string(text)
}

// TestEveryPageRuns checks that TestManual has each page with commands, except those of the reference.
func TestEveryPageRuns(t *testing.T) {
	all, err := filepath.Glob(root + "/docs/*/*.md")
	must(t, err)
	for _, page := range all {
		page = strings.TrimPrefix(page, root+"/docs/")
		listed := page == tutorial || page == machinesGuide || page == linksGuide || slices.Contains(pages, page)
		if path.Dir(page) != "reference" && listed != (len(docspage.Steps(readPage(t, page))) > 0) {
			t.Errorf("%s: a page must have console blocks exactly if TestManual lists it", page)
		}
	}
}

func TestManual(t *testing.T) {
	s := newSite(t)
	s.follow(t, tutorial)
	for _, page := range pages {
		t.Run(strings.TrimSuffix(path.Base(page), ".md"), func(t *testing.T) {
			switch page {
			case "guides/encryption.md":
				s.provideWireGuard(t)
			case "guides/gitops.md":
				s.removeRouterPassword(t)
			}
			s.follow(t, page)
		})
	}
}

func (s *site) follow(t *testing.T, page string) {
	text, _, _ := strings.Cut(readPage(t, page), gitHeading)
	for _, step := range docspage.Steps(text) {
		if strings.Contains(step.Command, "tutorial/shop.yaml") {
			s.startDNS(t)
		}
		output, err := s.perform(t.Context(), step)
		t.Logf("%s$ %s\n%s", step.Machine, step.Command, output)
		if err != nil {
			t.Errorf("%s: %s: %v", page, step.Command, err)
		}
	}
}

// perform runs a step. If the page shows its output, it repeats the command until that matches, as a reader would.
// The exit code of such a command does not count.
func (s *site) perform(ctx context.Context, st docspage.Step) (output string, err error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Minute)
	defer cancel()
	if len(st.Output) == 0 {
		defer time.Sleep(typingTime)
		return s.run(ctx, st)
	}
	matched := sandbox.Wait{Timeout: *wait, Interval: time.Second}.Reached(func() bool {
		output, err = s.run(ctx, st)
		return st.Matches(output)
	})
	if !matched {
		return output, errors.Join(fmt.Errorf("the page has another output:\n%s", strings.Join(st.Output, "\n")), err)
	}
	return output, nil
}
