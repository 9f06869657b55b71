package calicov1

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/causeway-net/causeway/internal/calico/takeover/convert"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi/admin"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi/builtin"
	"github.com/causeway-net/causeway/internal/model"
)

const (
	// ProblemsAnnotation of the copier's Lease has its problems as JSON.
	ProblemsAnnotation = "causeway-net.github.io/problems"
	// RenewInterval is the longest time between two writes of the Lease.
	RenewInterval = 10 * time.Second
	// expiry allows for 30 s of clock skew between API servers.
	expiry = RenewInterval + 35*time.Second
)

// Report is the copier's state.
type Report struct {
	Installed bool
	Running   bool
	Problems  []model.Problem // those of the copier itself are first
}

// ReadReport returns the state of the copier in a namespace.
func ReadReport(ctx context.Context, core *builtin.Client, namespace string) (Report, error) {
	if _, err := core.AppsV1().Deployments(namespace).Get(ctx, Name, metav1.GetOptions{}); err != nil {
		return Report{}, admin.IgnoreNotFound(err)
	}
	r := Report{Installed: true}
	lease, err := core.CoordinationV1().Leases(namespace).Get(ctx, Name, metav1.GetOptions{})
	if admin.IgnoreNotFound(err) != nil {
		return r, err
	}
	if err == nil && lease.Spec.RenewTime != nil {
		now, err := serverTime(ctx, core)
		if err != nil {
			return r, err
		}
		r.Running = now.Sub(renewedAt(lease)) <= expiry
	}
	if !r.Running {
		r.Problems = []model.Problem{{
			Object:  model.Object{Kind: "Deployment", Namespace: namespace, Name: Name},
			Message: fmt.Sprintf("it does not renew its Lease, so changes in %s have no effect; see `kubectl -n %s logs deployment/%s`", convert.Stored, namespace, Name),
		}}
		return r, nil
	}
	if err := json.Unmarshal([]byte(lease.Annotations[ProblemsAnnotation]), &r.Problems); err != nil {
		return r, fmt.Errorf("read the annotation %s of Lease %s/%s: %w", ProblemsAnnotation, namespace, Name, err)
	}
	return r, nil
}

// renewedAt returns the API server's time of the copier's last write. spec.renewTime is from the clock of the copier's node.
func renewedAt(lease *coordinationv1.Lease) time.Time {
	for _, f := range lease.ManagedFields {
		if f.Manager == Name && f.Time != nil {
			return f.Time.Time
		}
	}
	return lease.Spec.RenewTime.Time
}

// serverTime returns the time in the header Date of the API server. Each user may read /version.
func serverTime(ctx context.Context, core *builtin.Client) (time.Time, error) {
	client := core.CoreV1().RESTClient()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, client.Get().AbsPath("/version").URL().String(), nil)
	if err != nil {
		return time.Time{}, err
	}
	response, err := client.Client.Do(request)
	if err != nil {
		return time.Time{}, err
	}
	defer response.Body.Close()
	now, err := http.ParseTime(response.Header.Get("Date"))
	if err != nil {
		return time.Now(), nil // a proxy has removed the header
	}
	return now, nil
}
