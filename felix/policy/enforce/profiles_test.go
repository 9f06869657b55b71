package enforce

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/model"
)

func TestMissingProfiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.policies.SetPending([]string{"namespaces"})
		for _, node := range []string{"n1", "n2"} {
			w.policies.Set(watch.Check(&v3.HostEndpoint{
				ObjectMeta: metav1.ObjectMeta{Name: node},
				Spec:       v3.HostEndpointSpec{Node: node, InterfaceName: "eth0", Profiles: []string{"ksa.shop.web", "kns.shop"}},
			}, options))
		}
		w.use()
		w.sees("the endpoint", func() bool { return w.Status().Waiting && len(w.Status().Missing) > 0 })
		if got := w.Problems(); len(got) > 0 {
			t.Errorf("before the namespaces are read: %v", got)
		}
		reports := func(want ...string) {
			t.Helper()
			w.sees(strings.Join(want, ", "), func() bool {
				return slices.EqualFunc(w.Problems(), want, func(p model.Problem, text string) bool {
					return p.Object.Name == "n1" && strings.Contains(p.Field+" "+p.Message, text)
				})
			})
		}
		const account, namespace = `[0] is "ksa.shop.web", whose service account`, `[1] is "kns.shop", whose namespace`
		w.policies.SetPending(nil)
		reports(account, namespace)
		w.policies.SetNamespace(model.Namespace{Name: "shop"})
		reports(account)
		w.policies.SetServiceAccount(model.ServiceAccount{Namespace: "shop", Name: "web"})
		reports()
		w.policies.RemoveNamespace("shop")
		reports(namespace)
	})
}
