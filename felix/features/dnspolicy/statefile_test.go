package dnspolicy

import (
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/felix/features/dnspolicy/cache"
)

func TestStateFile(t *testing.T) {
	fixture, err := os.ReadFile("testdata/version1.jsonl")
	if err != nil {
		t.Fatal(err)
	}
	good := string(fixture)
	for name, c := range map[string]struct {
		text, fault string
		restored    bool
	}{
		"version 1":     {good, "", true},
		"partial line":  {good + `{"client":"cali1","remo`, "", true},
		"damaged line":  {strings.Replace(good, "3}\n", "3}\n\x00\n", 1), "line 3", true},
		"reboot":        {strings.Replace(good, `"b"`, `"a"`, 1), "", false},
		"later version": {strings.Replace(good, ":1,", ":2,", 1), "version 1", false},
	} {
		t.Run(name, func(t *testing.T) {
			file, to := stateFile{path: filepath.Join(t.TempDir(), stateFileName), boot: "b"}, cache.New(cache.DefaultLimits)
			if err := os.WriteFile(file.path, []byte(c.text), 0o600); err != nil {
				t.Fatal(err)
			}
			err := file.load(func(r cache.Record) error { return to.Restore(r, time.Now()) })
			if (err != nil) != (c.fault != "") || err != nil && !strings.Contains(err.Error(), c.fault) || to.Empty() == c.restored {
				t.Fatalf("error %v, clients %v", err, to.Clients())
			}
			if !c.restored {
				return
			}
			to.SetEpoch(3, time.Now())
			pod := to.Pod(podAddr)
			if live := pod.Resolved(netip.MustParseAddr("192.0.2.1")).Live(); live != "api.example.org cdn.example.com" ||
				len(pod.Resolutions()) != 2 || !pod.Resolved(netip.MustParseAddr("192.0.2.2"))[0].Evicted || to.Host() != nil {
				t.Errorf("restored %v: %+v", to.Clients(), pod.Resolutions())
			}
		})
	}
}
