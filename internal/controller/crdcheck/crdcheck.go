// Package crdcheck is the controller loop that reports CRDs that are older than the program. The API server drops the
// fields that such a CRD lacks. Helm, and Flux by default, do not upgrade CRDs.
package crdcheck

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/causeway-net/causeway/internal/controller"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/reconcile"
)

const (
	// reportAnnotation is on the ClusterInformation while CRDs are outdated. Its value is a report.
	reportAnnotation = "causeway-net.github.io/outdated-crds"
	// reportLifetime ends the report of a controller that was replaced by an older release.
	reportLifetime = 10 * time.Minute
)

type report struct {
	Time     time.Time       `json:"time"`
	Problems []model.Problem `json:"problems"`
}

// Loop compares the API server's schemas with the program's CRDs.
type Loop struct {
	Interval time.Duration // 0 means 15 s
}

// Setup implements controller.Loop.
func (l Loop) Setup(t *controller.Term) error {
	c := &checker{clients: t.Clients, log: t.Log, now: t.Now}
	if l.Interval == 0 {
		l.Interval = 15 * time.Second
	}
	// It does not wait for the caches, which never sync without their CRDs.
	t.Go((&reconcile.Loop{Name: "CRD check", Log: t.Log, Apply: c.apply, Resync: l.Interval, MinBackoff: time.Second, MaxBackoff: time.Minute}).Init())
	return nil
}

type checker struct {
	clients *kubeapi.Clients
	log     *slog.Logger
	now     func() time.Time

	documents map[string]string // the URLs of the compared schemas, by API group and version; each has a hash of the content
	found     []model.Problem
	written   report
}

func (c *checker) apply(ctx context.Context, _ bool) error {
	ctx, cancel := context.WithTimeout(ctx, kubeapi.RequestTimeout)
	defer cancel()
	api := c.clients.Core.CoreV1().RESTClient()
	documents, err := documentURLs(ctx, api)
	if err != nil {
		return err
	}
	// The hashes lag behind the schemas, so they do not prove that a problem still exists.
	if c.documents == nil || !maps.Equal(documents, c.documents) || len(c.found) > 0 {
		found, err := compare(ctx, api, documents)
		if err != nil {
			return err
		}
		confirmed := slices.Equal(found, c.found)
		c.documents = documents
		c.found = found
		if len(found) > 0 && !confirmed {
			return nil // the CRDs may be in the middle of an upgrade, so the next check must confirm the result
		}
	}
	return c.publish(ctx)
}

// publish writes or renews the report. Without problems it removes the report, once in a term.
func (c *checker) publish(ctx context.Context) error {
	changed := c.written.Time.IsZero() || !slices.Equal(c.found, c.written.Problems)
	expiring := len(c.found) > 0 && c.now().Sub(c.written.Time) > reportLifetime/2
	if !changed && !expiring {
		return nil
	}
	next := report{Time: c.now(), Problems: c.found}
	var value *string
	if len(c.found) > 0 {
		text, _ := json.Marshal(next) // strings and a time cannot fail
		value = new(string(text))
	}
	for _, p := range c.found {
		c.log.Warn("CRD is outdated", "crd", p.Object.Name, "problem", p.Message)
	}
	patch, _ := json.Marshal(map[string]any{"metadata": map[string]any{"annotations": map[string]*string{reportAnnotation: value}}})
	err := c.clients.V3.Patch(types.MergePatchType).Resource("clusterinformations").Name("default").Body(patch).Do(ctx).Error()
	nothingToRemove := value == nil && apierrors.IsNotFound(err)
	if err != nil && !nothingToRemove {
		return fmt.Errorf("write ClusterInformation default: %w", err)
	}
	c.written = next
	return nil
}

// Problems returns the problems that the controller has reported on the ClusterInformation info.
func Problems(info metav1.Object, now time.Time) []model.Problem {
	var r report
	if json.Unmarshal([]byte(info.GetAnnotations()[reportAnnotation]), &r) != nil || now.Sub(r.Time) > reportLifetime {
		return nil
	}
	return r.Problems
}
