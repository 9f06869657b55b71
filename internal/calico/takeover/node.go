package takeover

import (
	"encoding/json"
	"fmt"
)

// Label on a Node holds a Request. calico-node has a node affinity that excludes every Node with this label.
const Label = "causeway-net.github.io/takeover"

// Request is the value of Label. It is empty for a node that Calico runs.
type Request string

// The requests.
const (
	Take   Request = "take"   // Causeway runs the node once calico-node has ended
	Revert Request = "revert" // the agent prepares the node for calico-node; then causewayctl removes the label
)

// StatusAnnotation on a Node holds its NodeStatus as JSON.
const StatusAnnotation = "causeway-net.github.io/takeover-status"

// Phase is the state of one node.
type Phase string

// The phases, in the order of a takeover and its revert.
const (
	Standby   Phase = "Standby"   // Calico runs the node, and the agent changes nothing
	Taking    Phase = "Taking"    // the agent waits for calico-node to end, or adopts its pods and routes
	Taken     Phase = "Taken"     // Causeway runs the node, and Calico's rules are removed
	Reverting Phase = "Reverting" // the agent prepares the node for calico-node
	Released  Phase = "Released"  // calico-node may start; Causeway's rules stay until Felix has programmed its own
)

// StepFinished is the Step of a Taken node whose agent uses Causeway's CRDs.
const StepFinished = "finished"

// NodeStatus is an agent's report.
type NodeStatus struct {
	Phase Phase `json:"phase"`
	// Step names the step in progress, or the condition that it waits for.
	Step string `json:"step,omitempty"`
	// Request is the label's value that this status responds to.
	Request Request `json:"request,omitempty"`
	// Healthy is set in Standby if the node can be taken, and in Taken if policy is programmed and the BGP sessions
	// are established.
	Healthy bool `json:"healthy"`
	Pods    int  `json:"pods"`
	// Problems are the reasons why the node is not healthy, each with a remedy. There are at most MaxProblems.
	Problems []string `json:"problems,omitempty"`
}

// MaxProblems limits the size of the annotation.
const MaxProblems = 10

// ParseNodeStatus decodes the annotation of a Node. The phase is empty if the agent has not reported yet.
func ParseNodeStatus(annotations map[string]string) (NodeStatus, error) {
	var s NodeStatus
	text, ok := annotations[StatusAnnotation]
	if !ok {
		return s, nil
	}
	if err := json.Unmarshal([]byte(text), &s); err != nil {
		return NodeStatus{}, fmt.Errorf("annotation %s: %w; delete the agent's pod to rewrite it", StatusAnnotation, err)
	}
	return s, nil
}

// Annotation returns the value of StatusAnnotation.
func (s NodeStatus) Annotation() string {
	text, _ := json.Marshal(s) // cannot fail: all fields are strings or numbers
	return string(text)
}
