package supervisor

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"time"

	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/internal/process/rundir"
)

// step is a state of the node. Each step can be repeated after a crash. The names are stored, and must not change.
type step string

// The steps of a takeover, of a revert and of the finish, each in order.
const (
	standby step = "standby"

	waitForCalico  step = "wait-for-calico-node"
	divertCNI      step = "divert-cni"
	waitForPlugins step = "wait-for-plugins"
	adoptPods      step = "adopt-pods"
	adoptRoutes    step = "adopt-routes"
	startAgent     step = "start-agent"
	taken          step = "taken"

	handBack      step = "hand-back-addresses"
	stopAgent     step = "stop-agent"
	returnRoutes  step = "return-routes"
	restoreCNI    step = "restore-cni"
	waitForFelix  step = "wait-for-felix"
	removeRules   step = "remove-rules"
	removeJournal step = "remove-journal"

	finish   step = "finish"
	finished step = takeover.StepFinished
)

// steps has each step's phase and successor, and whether the ordinary agent runs during the step.
var steps = map[step]struct {
	phase takeover.Phase
	next  step // empty: the step lasts until the request or the stage changes
	agent bool
}{
	standby:        {takeover.Standby, "", false},
	waitForCalico:  {takeover.Taking, divertCNI, false},
	divertCNI:      {takeover.Taking, waitForPlugins, false},
	waitForPlugins: {takeover.Taking, adoptPods, false},
	adoptPods:      {takeover.Taking, adoptRoutes, false},
	adoptRoutes:    {takeover.Taking, startAgent, false},
	startAgent:     {takeover.Taking, taken, true},
	taken:          {takeover.Taken, "", true},
	handBack:       {takeover.Reverting, stopAgent, true},
	stopAgent:      {takeover.Reverting, returnRoutes, false},
	returnRoutes:   {takeover.Reverting, restoreCNI, false},
	restoreCNI:     {takeover.Reverting, waitForFelix, false},
	waitForFelix:   {takeover.Released, removeRules, false},
	removeRules:    {takeover.Released, removeJournal, false},
	removeJournal:  {takeover.Released, standby, false},
	finish:         {takeover.Taken, finished, false},
	finished:       {takeover.Taken, "", true},
}

// recordFile is the name of the record in the state directory.
const recordFile = "takeover.json"

// record is the node's progress. It is written before each step, and lets the agent continue without the API server.
type record struct {
	Step  step      `json:"step"`
	Since time.Time `json:"since"` // start of Step
	// State and Request are the last values from the API server. State is nil until the ConfigMap was read.
	State   *takeover.State  `json:"state,omitempty"`
	Request takeover.Request `json:"request,omitempty"`
	// Changed is set from the first change of the host until the revert is complete.
	Changed bool `json:"changed,omitempty"`
	// HandedBack is set while the IPAMBlocks have everything that the journal has.
	HandedBack bool `json:"handedBack,omitempty"`
	// Retaken is set if the agent has abandoned a revert. It ignores the request until that changes.
	Retaken bool `json:"retaken,omitempty"`
	// Sessions are the BGP peers with which Calico had a session, until the agent has had one with each.
	Sessions []netip.Addr `json:"sessions,omitempty"`
}

// loadRecord returns nil if there is no record.
func loadRecord(dir string) (*record, error) {
	path := filepath.Join(dir, recordFile)
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	r := new(record)
	if err == nil {
		err = json.Unmarshal(data, r)
	}
	if _, known := steps[r.Step]; err == nil && (!known || r.State == nil && r.Step != standby) {
		err = fmt.Errorf("step %q is unknown or incomplete", r.Step)
	}
	if err != nil {
		return nil, fmt.Errorf("takeover record %s: %w; delete the file, and the agent follows the Node's label again", path, err)
	}
	return r, nil
}

// save replaces the file atomically and durably.
func (r *record) save(dir string) error {
	data, err := json.Marshal(r)
	if err != nil {
		return err
	}
	return rundir.SaveDurable(filepath.Join(dir, recordFile), data)
}
