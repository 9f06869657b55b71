// Package fault describes the conditions that need an operator.
//
// A package declares each kind of fault once, and reports its current faults as a List. The manual's list of faults is
// generated from the declarations: go test ./cmd/causeway -run TestFaultsManual -update.
package fault

import (
	"maps"
	"slices"
)

// Severity decides which alert reports a fault.
type Severity string

// The severities.
const (
	Critical Severity = "critical" // traffic is lost, a protection is missing, or pods cannot start
	Warning  Severity = "warning"  // a setting has no effect, or the next failure causes an outage
	Info     Severity = "info"     // nothing is lost; it has no alert
)

// Kind is the declaration of a fault.
type Kind struct {
	// Code identifies the kind in JSON and in metrics. A released code must stay.
	Code     string
	Severity Severity
	Summary  string
	Remedy   string
	// Causes has the codes of the faults under which this one is folded.
	Causes []string
	// Alert is the name of an alert that reports this kind, in place of the alert for its severity. Optional.
	Alert string
}

var kinds = map[string]*Kind{}

// Declare registers a kind. It must be called during the initialization of a package.
func Declare(code string, severity Severity, summary, remedy string) *Kind {
	if kinds[code] != nil {
		panic("fault " + code + " is declared twice")
	}
	kinds[code] = &Kind{Code: code, Severity: severity, Summary: summary, Remedy: remedy}
	return kinds[code]
}

// CausedBy sets Causes, and returns k.
func (k *Kind) CausedBy(codes ...string) *Kind {
	k.Causes = codes
	return k
}

// HasAlert sets Alert, and returns k.
func (k *Kind) HasAlert(name string) *Kind {
	k.Alert = name
	return k
}

// Lookup returns the kind with a code, or nil.
func Lookup(code string) *Kind { return kinds[code] }

// Kinds returns the kinds of the linked packages, sorted by code.
func Kinds() (out []*Kind) {
	for _, code := range slices.Sorted(maps.Keys(kinds)) {
		out = append(out, kinds[code])
	}
	return out
}
