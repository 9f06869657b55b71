package admission_test

import (
	"net/http"
	"testing"
	"time"

	flowcontrolv1 "k8s.io/api/flowcontrol/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	"github.com/causeway-net/causeway/test/cluster/apiserver"
	"github.com/causeway-net/causeway/test/sandbox"
)

// TestFlowControl checks the priority level that the API server gives to each kind of an agent's requests.
func TestFlowControl(t *testing.T) {
	c := setUp(t)
	const blocks = "/apis/projectcalico.org/v3/ipamblocks"
	for path, name := range map[string]string{
		"/api/v1/pods":         "causeway-agent-watches",
		blocks + "?watch=true": "causeway-agent-watches",
		blocks:                 "workload-high",
		blocks + "/one":        "workload-high",
		"/apis/kubevirt.io/v1/namespaces/a/virtualmachineinstancemigrations": "workload-high",
	} {
		level, err := apiserver.Clientset(c.admin).FlowcontrolV1().PriorityLevelConfigurations().Get(t.Context(), name, metav1.GetOptions{})
		must(t, err)
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, config.Host+path, nil)
		must(t, err)
		classified := sandbox.Wait{Interval: 100 * time.Millisecond}.Reached(func() bool {
			response, err := c.agent.V3.(*rest.RESTClient).Client.Do(request)
			must(t, err)
			defer response.Body.Close()
			return response.Header.Get(flowcontrolv1.ResponseHeaderMatchedPriorityLevelConfigurationUID) == string(level.UID)
		})
		if !classified {
			t.Errorf("GET %s does not get the priority level %s", path, name)
		}
	}
}
