package server

import "testing"

// Users cannot remove Calico's own keys from the copy that Multus has of its configuration.
func TestKeysOfCalicosCopy(t *testing.T) {
	for plugin, want := range map[string]int{"calico": 1, "causeway-cni": 3} {
		if got := ignoredKeys([]byte(`{"type": "` + plugin + `", "log_level": "info", "kubernetes": {}, "unknown": 1}`)); len(got) != want {
			t.Errorf("%s: %v", plugin, got)
		}
	}
}
