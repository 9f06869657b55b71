package announce

import "github.com/causeway-net/causeway/internal/fault"

var faultFailing = fault.Declare("announcements-failing", fault.Info,
	"Policy for new pods of other nodes takes a second or two longer.",
	"Check the Secret causeway-announce, and that the UDP port is free.").HasAlert("CausewayAnnouncementsFail")

// Faults reports the result of Trouble.
func (a *Announcer) Faults() (out fault.List) {
	out.AddErr(faultFailing, "", a.Trouble())
	return out
}
