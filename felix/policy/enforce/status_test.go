package enforce

import (
	"context"
	"errors"
	"testing"
	"time"
)

// TestBackendError checks that a queued change hides neither the last error nor a hung backend.
func TestBackendError(t *testing.T) {
	e, refused := &Enforcer{}, errors.New("refused")
	for i, step := range []struct{ wait, want error }{
		{context.Canceled, nil}, {refused, refused}, {context.Canceled, refused}, {nil, nil}, {context.Canceled, nil},
	} {
		if err := e.backendError(step.wait); !errors.Is(err, step.want) {
			t.Errorf("step %d: %v, want %v", i, err, step.want)
		}
	}
	e.writing = time.Now().Add(-2 * writeTimeout)
	if e.backendError(context.Canceled) == nil {
		t.Error("a backend that hangs is not reported")
	}
}
