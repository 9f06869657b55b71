package controller_test

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/controller"
	"github.com/causeway-net/causeway/internal/controller/crdcheck"
	"github.com/causeway-net/causeway/test/cluster/apiserver"
)

// TestOutdatedCRDs installs a CRD that lacks a field and a value, and then the current one.
func TestOutdatedCRDs(t *testing.T) {
	c := newCluster(t)
	info := &v3.ClusterInformation{}
	info.SetGroupVersionKind(v3.SchemeGroupVersion.WithKind(v3.KindClusterInformation))
	info.Name = "default"
	_, err := c.info.Create(c.ctx, info, metav1.CreateOptions{})
	c.must(err)
	current, err := os.ReadFile("../../../deploy/crds/projectcalico.org_bgppeers.yaml")
	c.must(err)
	apply := func(crd string) {
		_, err := apiserver.ApplyYAML(c.ctx, server.Config, []byte(crd))
		c.must(err)
	}
	t.Cleanup(func() { apply(string(current)) })
	reported := func(now time.Time, count int, words ...string) func() error {
		return func() error {
			info, err := c.info.Get(c.ctx, "default", metav1.GetOptions{})
			if err != nil {
				return err
			}
			problems := crdcheck.Problems(info, now)
			complete := len(problems) == count
			for _, word := range words {
				complete = complete && strings.Contains(fmt.Sprint(problems), word)
			}
			if !complete {
				return fmt.Errorf("the problems are %v, want %d with %q", problems, count, words)
			}
			return nil
		}
	}

	apply(strings.NewReplacer("peerDefaultGateway", "formerName", "- UseNodeIP", "- FormerValue").Replace(string(current)))
	c.replica(func(cfg *replicaConfig) {
		cfg.only = func(*rest.Config) controller.Loop { return crdcheck.Loop{Interval: 100 * time.Millisecond} }
	})
	c.until(reported(time.Now(), 1, "bgppeers.projectcalico.org", ".spec.peerDefaultGateway", ".spec.sourceAddress: UseNodeIP", "deploy/crds"))
	c.must(reported(time.Now().Add(time.Hour), 0)()) // an older controller does not renew the report
	apply(string(current))
	c.until(reported(time.Now(), 0))
}
