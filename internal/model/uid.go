package model

// ShortUID returns the form in which the UIDs of other nodes' pods are transmitted and compared: the first 8 digits of a
// UUID, which are random. They only have to distinguish the pods of one name on one node. Other values are unchanged.
func ShortUID(uid string) string {
	if len(uid) == 36 && uid[8] == '-' {
		return uid[:8]
	}
	return uid
}
