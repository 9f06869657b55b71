package explain

// absentDestination is the answer for a persistent address that no pod holds.
func absentDestination(p Packet, to Place) *Answer {
	h := &Hop{}
	h.Stop("to", "start the workload; kubectl causeway ipam show lists such addresses", "%s is kept for %s, which has no pod", p.To, to.Owner)
	trip := Trip{Request: &Path{Packet: p}}
	trip.replace(h)
	return &Answer{Packet: p, Verdict: Stops, Trips: []Trip{trip}, ToOwner: to.Owner}
}

// owners returns the suffix of the headline that names the owners of persistent addresses.
func (a *Answer) owners() string {
	switch {
	case a.FromOwner != "" && a.ToOwner != "":
		return " (from " + a.FromOwner + " to " + a.ToOwner + ")"
	case a.FromOwner != "":
		return " (from " + a.FromOwner + ")"
	case a.ToOwner != "":
		return " (to " + a.ToOwner + ")"
	}
	return ""
}
