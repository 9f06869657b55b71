package fault

import (
	"fmt"
	"slices"
	"strings"
)

// ThisNode is the object of a fault of the reporting node. The agent's status replaces it by the Node's name.
const ThisNode = ""

// Fault is one occurrence of a Kind.
type Fault struct {
	Code     string   `json:"code"`
	Severity Severity `json:"severity"`
	// Effect is the first column of `causewayctl problems`.
	Effect  string `json:"effect"`
	Object  string `json:"object"` // its kind and name, such as "Node worker1"
	Message string `json:"message"`
	Remedy  string `json:"remedy"` // of the kind; the message may have a more specific one
	// Consequences are the faults that follow from this one.
	Consequences List `json:"consequences,omitempty"`
}

// EffectWarning is the effect of each fault that a part of the agent reports in a List.
const EffectWarning = "Warning"

// New returns an occurrence of the kind.
func (k *Kind) New(object, message string) Fault {
	return Fault{Code: k.Code, Severity: k.Severity, Effect: EffectWarning, Object: object, Message: message, Remedy: k.Remedy}
}

// String returns the message and the code. An agent of release 0.6.0 or earlier reports no code.
func (f Fault) String() string {
	if f.Code == "" {
		return f.Message
	}
	return f.Message + " [" + f.Code + "]"
}

// List is a list of faults.
type List []Fault

// Add appends a fault for each message that is not empty.
func (l *List) Add(k *Kind, object string, messages ...string) {
	for _, message := range messages {
		if message != "" {
			*l = append(*l, k.New(object, message))
		}
	}
}

// Addf appends a fault with a formatted message.
func (l *List) Addf(k *Kind, object, format string, args ...any) {
	l.Add(k, object, fmt.Sprintf(format, args...))
}

// AddErr appends a fault of this node for each error that is not nil. Its message begins with the prefix, once.
func (l *List) AddErr(k *Kind, prefix string, errs ...error) {
	for _, err := range errs {
		if err != nil {
			l.Add(k, ThisNode, prefix+strings.TrimPrefix(err.Error(), prefix))
		}
	}
}

// Messages returns the message of each fault.
func (l List) Messages() (out []string) {
	for _, f := range l {
		out = append(out, f.Message)
	}
	return out
}

// Fold returns the faults without a cause in the list. The others become their Consequences.
func (l List) Fold() (roots List) {
	first := map[string]int{} // by code
	for i, f := range slices.Backward(l) {
		first[f.Code] = i
	}
	consequences := map[int]List{}
	var kept []int
	for i, f := range l {
		if code := rootCause(f.Code, first); code != f.Code {
			consequences[first[code]] = append(consequences[first[code]], f)
		} else {
			kept = append(kept, i)
		}
	}
	for _, i := range kept {
		root := l[i]
		root.Consequences = consequences[i]
		roots = append(roots, root)
	}
	return roots
}

// rootCause follows the causes that are present. TestFaultDeclarations in cmd/causeway rules out a cycle.
func rootCause(code string, present map[string]int) string {
	if k := kinds[code]; k != nil {
		for _, cause := range k.Causes {
			if _, ok := present[cause]; ok {
				return rootCause(cause, present)
			}
		}
	}
	return code
}
