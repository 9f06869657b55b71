package podserver

import (
	"fmt"
	"io"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/client-go/rest"

	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/datastore/podstream"
)

// scriptedAPI answers one consistent read, and one watch from resourceVersion 100 with an event every 100 ms.
type scriptedAPI struct {
	version int // of the read; 0: it fails
	events  int
	endsAt  time.Duration
}

func (a scriptedAPI) RoundTrip(r *http.Request) (*http.Response, error) {
	watch := r.URL.Query().Has("watch")
	if !watch && a.version == 0 {
		return nil, http.ErrHandlerTimeout
	}
	body, w := io.Pipe()
	go func() {
		defer w.Close()
		if !watch {
			fmt.Fprintf(w, `{"apiVersion":"v1","kind":"PodList","metadata":{"resourceVersion":"%d"}}`, a.version)
			return
		}
		end := time.After(a.endsAt)
		for i := range a.events {
			time.Sleep(100 * time.Millisecond)
			fmt.Fprintf(w, `{"type":"MODIFIED","object":{"apiVersion":"v1","kind":"Pod","metadata":{"resourceVersion":"%d"}}}`, 101+i)
		}
		<-end
	}()
	return &http.Response{StatusCode: http.StatusOK, Header: http.Header{"Content-Type": {"application/json"}}, Body: body}, nil
}

func TestConfirmation(t *testing.T) {
	for name, tc := range map[string]struct {
		api     scriptedAPI
		current bool
	}{
		"idle":                     {scriptedAPI{500, 0, watchPeriod}, true},
		"idle after some events":   {scriptedAPI{500, 5, watchPeriod}, true},
		"busy":                     {scriptedAPI{110, 20, watchPeriod}, true},
		"unsent events":            {scriptedAPI{500, 20, watchPeriod}, false},
		"the connection is closed": {scriptedAPI{500, 0, time.Second}, false},
		"the end arrives late":     {scriptedAPI{500, 0, watchPeriod + confirmedFor}, false},
		"no etcd":                  {scriptedAPI{0, 0, watchPeriod}, false},
		"etcd was restored":        {scriptedAPI{50, 0, watchPeriod}, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			clients, err := kubeapi.New(&rest.Config{Host: "http://127.0.0.1:1", Transport: tc.api})
			if err != nil {
				t.Fatal(err)
			}
			r := &reader{clients: clients, pods: podstream.NewLog(), version: 100}
			if err := r.watch(t.Context()); (r.pods.State() == podstream.Current) != tc.current {
				t.Errorf("%s: state %d, error %v", name, r.pods.State(), err)
			}
		})
	}
}

func TestOptions(t *testing.T) {
	for o, valid := range map[Options]bool{
		{}: true, {Address: "192.0.2.1:5473"}: true, {Address: "[192.0.2.1]:5473"}: true, {Address: "[fd00::1]:5473"}: true,
		{Address: ":5473"}: false, {Address: "0.0.0.0:5473"}: false, {Address: "192.0.2.1"}: false, {Address: "[$(HOST_IP)]:5473"}: false,
		{Address: "192.0.2.1:70000"}: false, {MinNodes: -1}: false,
	} {
		if err := o.Check(); (err == nil) != valid {
			t.Errorf("%+v: %v", o, err)
		}
	}
}
