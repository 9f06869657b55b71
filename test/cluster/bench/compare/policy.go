package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

const (
	latencySamples = 9
	// pause precedes each timed change, so that it meets neither the previous one nor Felix's limit of ten updates per second.
	pause = 500 * time.Millisecond
)

// measurePolicy times two changes that each let the remote pod connect to the server.
func (r *round) measurePolicy(ctx context.Context) error {
	p, err := policy("probe", appName(1), fmt.Sprintf("ingress: [{from: [{podSelector: {matchLabels: {app: %s}}}], ports: [{port: %d}]}]", appName(2), closedPort))
	if err != nil {
		return err
	}
	policies := r.api.NetworkingV1().NetworkPolicies(probeNamespace)
	err = r.timeChange(ctx, policyEffect, closedPort,
		func() error { _, err := policies.Create(ctx, p, metav1.CreateOptions{}); return err },
		func() error { return policies.Delete(ctx, p.Name, metav1.DeleteOptions{}) })
	if err != nil {
		return err
	}
	label := func(value string) func() error {
		patch := fmt.Appendf(nil, `{"metadata": {"labels": {%q: %q}}}`, accessLabel, value)
		return func() error {
			_, err := r.api.CoreV1().Pods(probeNamespace).Patch(ctx, r.remote.Name, types.MergePatchType, patch, metav1.PatchOptions{})
			return err
		}
	}
	return r.timeChange(ctx, labelEffect, openPort, label("granted"), label("revoked"))
}

// timeChange measures from the start of the API request to the first connection. The port must be blocked before each sample.
func (r *round) timeChange(ctx context.Context, name row, port int, allow, undo func() error) error {
	l, err := listen(r.server, port)
	if err != nil {
		return err
	}
	defer l.close()
	for range latencySamples {
		if err := errors.Join(l.awaitBlocked(ctx, r.remote.Do), sleep(ctx, pause)); err != nil {
			return err
		}
		began := time.Now()
		if err := allow(); err != nil {
			return err
		}
		at, err := l.awaitOpen(ctx, r.remote.Do)
		if err := errors.Join(err, undo()); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		r.add(name, milliseconds(at.Sub(began)))
	}
	return nil
}
