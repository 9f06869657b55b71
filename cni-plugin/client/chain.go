package client

import (
	"encoding/json"
	"errors"
	"fmt"

	"github.com/causeway-net/causeway/cni-plugin/wire"
)

// chain is one request to an entry of type wire.ChainPlugin. It has the effect of a list of Causeway's plugin, portmap
// and bandwidth, but ADD and CHECK execute the last two only for a pod with host ports or limits. Together they take
// longer to start than the agent takes to attach a pod.
type chain struct {
	Config
	command string
	agent   func() ([]byte, error) // sends the request to the agent
	ports   portRecord
	conf    struct {
		CNIVersion       string                     `json:"cniVersion"`
		Name             string                     `json:"name"`
		RuntimeConfig    map[string]json.RawMessage `json:"runtimeConfig"`
		PrevResult       json.RawMessage            `json:"prevResult"`
		ValidAttachments json.RawMessage            `json:"cni.dev/valid-attachments"`
	}
}

func (c Config) runChain(command, socket string, stdin []byte, agent func() ([]byte, error)) ([]byte, error) {
	ch := &chain{Config: c, command: command, agent: agent}
	if err := json.Unmarshal(stdin, &ch.conf); err != nil {
		return nil, &wire.Error{Code: wire.CodeInvalidConfig, Msg: "network configuration", Details: err.Error()}
	}
	ch.ports = newPortRecord(socket, ch.conf.Name, c.Getenv("CNI_CONTAINERID"), c.Getenv("CNI_IFNAME"))
	switch command {
	case "ADD":
		return ch.add()
	case "DEL":
		return nil, ch.del()
	}
	return nil, ch.forward()
}

// add leaves the cleanup after an error to the runtime's DEL, as a list does.
func (c *chain) add() (_ []byte, err error) {
	if c.conf.PrevResult, err = c.agent(); err != nil {
		return nil, err
	}
	if err := c.ports.save(c.argument(wire.Portmap)); err != nil { // most runtimes do not need the record
		fmt.Fprintln(c.Stderr, "cannot record the pod's host ports:", err)
	}
	for _, p := range wire.Chained {
		if argument := c.argument(p); argument != nil {
			if c.conf.PrevResult, err = c.call(p, argument); err != nil {
				return nil, err
			}
		}
	}
	return c.conf.PrevResult, nil
}

// del frees the address last, so that no host port ever leads to the address's next owner.
func (c *chain) del() error {
	// bandwidth finds its device by the container's ID. It gets no limits, because it would reject invalid ones again.
	_, err := c.call(wire.Bandwidth, nil)
	if err != nil && !errors.Is(err, errNoPlugin) {
		return err
	}
	mappings := c.argument(wire.Portmap)
	if mappings == nil {
		mappings = c.ports.load()
	}
	if mappings != nil {
		if _, err := c.call(wire.Portmap, mappings); err != nil {
			return err
		}
	}
	c.ports.remove()
	_, err = c.agent()
	return err
}

// forward handles the commands without a result. GC and STATUS concern all pods, so every plugin gets them.
func (c *chain) forward() error {
	if _, err := c.agent(); err != nil {
		return err
	}
	for _, p := range wire.Chained {
		if argument := c.argument(p); argument != nil || c.command != "CHECK" {
			if _, err := c.call(p, argument); err != nil {
				return err
			}
		}
	}
	return nil
}

// argument returns the runtime's capability argument for a plugin, or nil if it is missing or an empty list.
func (c *chain) argument(p wire.Standard) json.RawMessage {
	raw := c.conf.RuntimeConfig[p.Capability]
	var list []json.RawMessage
	if json.Unmarshal(raw, &list) == nil && len(list) == 0 {
		return nil
	}
	return raw
}

// call executes a plugin with the configuration that a runtime derives from a list (CNI spec 1.1.0, section 3).
func (c *chain) call(p wire.Standard, argument json.RawMessage) ([]byte, error) {
	path, err := c.findPlugin(p.Type)
	if err != nil {
		return nil, err
	}
	entry := p.Entry()
	entry["cniVersion"], entry["name"] = c.conf.CNIVersion, c.conf.Name
	if argument != nil {
		entry["runtimeConfig"] = map[string]any{p.Capability: argument}
	}
	if c.conf.PrevResult != nil {
		entry["prevResult"] = c.conf.PrevResult
	}
	if c.conf.ValidAttachments != nil {
		entry["cni.dev/valid-attachments"] = c.conf.ValidAttachments
	}
	conf, err := json.Marshal(entry)
	if err != nil {
		return nil, err
	}
	out, err := c.runPlugin(path, conf)
	if failure, ok := errors.AsType[*wire.Error](err); ok {
		failure.Msg = "plugin " + p.Type + ": " + failure.Msg
	}
	return out, err
}
