package client

import (
	"encoding/json"
	"fmt"
	"hash/fnv"
	"os"
	"path/filepath"
)

// portRecord is the path of a file with the port mappings of one attachment. portmap ignores a DEL without mappings,
// and the rules that stay would hide the next pod with that host port. The file is beside the agent's socket, so a
// reboot removes it together with the rules.
type portRecord string

func newPortRecord(socket, network, container, ifName string) portRecord {
	name := fnv.New128a() // the agent has not validated these strings yet
	fmt.Fprintf(name, "%q%q%q", network, container, ifName)
	return portRecord(filepath.Join(filepath.Dir(socket), "hostports", fmt.Sprintf("%x", name.Sum(nil))))
}

// save does nothing for nil.
func (r portRecord) save(mappings json.RawMessage) error {
	if mappings == nil {
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(string(r)), 0o700); err != nil {
		return err
	}
	return os.WriteFile(string(r), mappings, 0o600)
}

// load returns nil if the file is missing or incomplete.
func (r portRecord) load() json.RawMessage {
	if mappings, err := os.ReadFile(string(r)); err == nil && json.Valid(mappings) {
		return mappings
	}
	return nil
}

// remove ignores errors. A file that stays only makes a repeated DEL execute portmap again.
func (r portRecord) remove() { os.Remove(string(r)) }
