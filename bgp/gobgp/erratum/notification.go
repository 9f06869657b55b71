// Upstream defect: GoBGP v3.37.0, pkg/server/fsm.go, sendNotificationFromErrorMsg logs a sent NOTIFICATION without its
// code. That message explains why a session does not come up. Test: bgp/gobgp.TestNotificationBeforeEstablished.

package erratum

import (
	"github.com/osrg/gobgp/v3/pkg/log"
	"github.com/osrg/gobgp/v3/pkg/packet/bgp"
)

// The log messages of GoBGP for a NOTIFICATION. With the corrections both always have the fields Code and Subcode.
const (
	NotificationSent     = "sent notification"
	NotificationReceived = "received notification"
)

func addNotificationCode(msg string, f log.Fields) {
	if e, ok := f["Data"].(*bgp.MessageError); ok && msg == NotificationSent {
		f["Code"], f["Subcode"], f["Reason"] = e.TypeCode, e.SubTypeCode, e.Message
		delete(f, "Data")
	}
}
