package status

import (
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/causeway-net/causeway/internal/model"
)

func TestProblemsWithInvalidUTF8(t *testing.T) {
	var st Status
	for _, name := range []string{"r\xe9seau.yaml", "r\xe8seau.yaml"} {
		st.Problems = append(st.Problems, model.Problem{Object: model.Object{Name: name}})
	}
	reg := prometheus.NewPedanticRegistry()
	reg.MustRegister(collector{read: func() Status { return st }})
	if _, err := reg.Gather(); err != nil {
		t.Error(err)
	}
}
