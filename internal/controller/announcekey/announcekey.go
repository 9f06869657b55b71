// Package announcekey is the controller loop that creates the key with which agents sign pod address notifications.
package announcekey

import (
	"context"
	"crypto/rand"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/causeway-net/causeway/internal/controller"
	"github.com/causeway-net/causeway/internal/datastore/announce"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/process/reconcile"
)

// keyInterval is how often the Secret is read. Deleting the Secret rotates the key within this time.
const keyInterval = time.Minute

// keyCreator creates the Secret with the HMAC key for pod address notifications if it is missing. It never modifies
// an existing Secret.
type keyCreator struct {
	term          *controller.Term
	warnedVersion string // resourceVersion of the Secret at the last ShortKey event
}

// Loop keeps the Secret in existence.
var Loop controller.LoopFunc = func(t *controller.Term) error {
	k := &keyCreator{term: t}
	t.GoAfterSync((&reconcile.Loop{Name: "announcements' key", Log: t.Log, Apply: k.apply, Resync: keyInterval, MinBackoff: time.Second, MaxBackoff: time.Minute}).Init())
	return nil
}

func (k *keyCreator) apply(ctx context.Context, _ bool) error {
	ctx, cancel := context.WithTimeout(ctx, kubeapi.RequestTimeout)
	defer cancel()
	secrets := k.term.Clients.Core.CoreV1().Secrets(k.term.Namespace)
	s, err := secrets.Get(ctx, announce.SecretName, metav1.GetOptions{})
	switch {
	case err == nil:
		k.check(s)
		return nil
	case !apierrors.IsNotFound(err):
		return fmt.Errorf("read Secret %s/%s: %w", k.term.Namespace, announce.SecretName, err)
	}
	key := make([]byte, announce.MinKey)
	rand.Read(key) // never fails
	_, err = secrets.Create(ctx, &corev1.Secret{
		Name: announce.SecretName, Namespace: k.term.Namespace, Labels: map[string]string{"app.kubernetes.io/name": "causeway"},
		Type: corev1.SecretTypeOpaque, Data: map[string][]byte{announce.SecretKey: key},
	}, metav1.CreateOptions{})
	if apierrors.IsAlreadyExists(err) {
		return nil
	} else if err != nil {
		return fmt.Errorf("create Secret %s/%s: %w", k.term.Namespace, announce.SecretName, err)
	}
	k.term.Log.Info("created the key for pod address notifications", "secret", k.term.Namespace+"/"+announce.SecretName)
	return nil
}

// check emits one warning event for each version of the Secret whose key is too short. An empty key is valid and
// disables notifications.
func (k *keyCreator) check(s *corev1.Secret) {
	n := len(s.Data[announce.SecretKey])
	if n == 0 || n >= announce.MinKey || k.warnedVersion == s.ResourceVersion {
		return
	}
	k.warnedVersion = s.ResourceVersion
	k.term.Event(corev1.ObjectReference{APIVersion: "v1", Kind: "Secret", Namespace: s.Namespace, Name: s.Name, UID: s.UID}, corev1.EventTypeWarning, "ShortKey", "ReadKey",
		fmt.Sprintf(".data.%s has %d bytes, so agents ignore it; use at least %d bytes, or delete the Secret to generate a new key", announce.SecretKey, n, announce.MinKey))
}
