package uninstall

import (
	"context"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/causeway-net/causeway/internal/calico/takeover"
)

// refuseTakeover fails during a takeover, because Calico uses the pods, routes and rules that an uninstall removes.
func (p *Plan) refuseTakeover(ctx context.Context) error {
	if p.namespace == "" {
		return nil
	}
	_, err := p.core.CoreV1().ConfigMaps(p.namespace).Get(ctx, takeover.ConfigMap, metav1.GetOptions{})
	switch {
	case apierrors.IsNotFound(err):
		return nil
	case err != nil:
		return err
	}
	return fmt.Errorf("a takeover from Calico is in progress (ConfigMap %s/%s), and uninstall would delete Calico's pods and routes. "+
		"Run `kubectl causeway takeover finish` first. To keep Calico, run `kubectl causeway takeover revert --all`, "+
		"and then `kubectl causeway takeover abort`", p.namespace, takeover.ConfigMap)
}
