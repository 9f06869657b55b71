package client

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"

	"github.com/causeway-net/causeway/cni-plugin/wire"
)

// delegatedVar prevents a loop if the plugin that is called is this binary under another name.
const delegatedVar = "CAUSEWAY_CNI_DELEGATED"

// delegate passes a request to Calico's plugin if the node was returned to Calico. CRI-O sends DEL to the plugin that
// handled the ADD, and a request may also have waited for the agent during the revert.
func (c Config) delegate(command string, stdin []byte) (out []byte, done bool, err error) {
	if c.Getenv(delegatedVar) != "" {
		return nil, false, nil
	}
	for _, dir := range filepath.SplitList(c.Getenv("CNI_PATH")) {
		section, err := os.ReadFile(filepath.Join(dir, wire.DelegateFile))
		if err != nil {
			continue
		}
		if command == "STATUS" || command == "GC" || command == "CHECK" { // Calico's plugin implements none of these
			return nil, true, nil
		}
		conf, err := calicoConf(section, stdin)
		if err != nil {
			return nil, true, fmt.Errorf("%s: %w", filepath.Join(dir, wire.DelegateFile), err)
		}
		if out, err = c.runPlugin(filepath.Join(dir, "calico"), conf); err != nil {
			return nil, true, fmt.Errorf("this node was returned to Calico, and its %w", err)
		}
		return out, true, nil
	}
	return nil, false, nil
}

// calicoConf adds the keys that the runtime has set in stdin to the section of Calico's plugin.
func calicoConf(section, stdin []byte) ([]byte, error) {
	conf, runtime := map[string]json.RawMessage{}, map[string]json.RawMessage{}
	if err := json.Unmarshal(section, &conf); err != nil || conf == nil {
		return nil, fmt.Errorf("want a JSON object, got %s", wire.Quote(string(section)))
	}
	if err := json.Unmarshal(stdin, &runtime); err != nil {
		return nil, err
	}
	for _, key := range []string{"name", "cniVersion", "prevResult", "runtimeConfig", "args"} {
		if value, ok := runtime[key]; ok {
			conf[key] = value
		}
	}
	return json.Marshal(conf)
}
