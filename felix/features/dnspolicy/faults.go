package dnspolicy

import (
	"github.com/causeway-net/causeway/internal/fault"
	"github.com/causeway-net/causeway/internal/status"
)

var (
	faultNotLearning = fault.Declare("dns-not-learning", fault.Critical,
		"Rules with DNS names allow no new address.", "Install the kernel module that the message names. The agent retries.").HasAlert("CausewayDNSNotLearning")
	faultServers = fault.Declare("dns-servers-unread", fault.Warning,
		"The Services of dnsTrustedServers were not read.", "Check the agent's rights for Services and EndpointSlices.").CausedBy("datastore-unavailable", "credentials-rejected")
	faultMissed = fault.Declare("dns-answers-missed", fault.Warning,
		"DNS answers have passed before their addresses were allowed.", "Check the agent's CPU limit, and the pods' query rates.")
	faultNotSaved = fault.Declare("dns-addresses-not-saved", fault.Warning,
		"Learned addresses do not survive a restart of the agent.", "Check the disk of the state directory.")
	faultCleanup = fault.Declare("dns-removal-failed", fault.Warning,
		"Expired addresses or unused rules stay in the kernel.", "Correct the cause in the message. The agent retries.")
	faultClient = fault.Declare("dns-answers-ignored", fault.Warning,
		"Some answers to a pod allow no address, or its addresses have reached a limit.",
		"Follow the message, which names the pod and the reason.")
)

// AddStatus implements features.Reporter.
func (l *Learner) AddStatus(st *status.Status, _ bool) {
	st.DNSPolicy = l.Status()
	sets, members := l.Sets()
	st.Policy.Sets += sets
	st.Policy.Members += members
}
