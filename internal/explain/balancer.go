package explain

// Owner is a node that receives new connections to a balanced address.
type Owner struct {
	Node string `json:"node"`
	// Endpoints is the number of the node's backends, which is also its weight.
	Endpoints int `json:"endpoints"`
}

// balancing is the choice of an owner for one connection.
type balancing struct {
	owner    string // empty if the connection is not balanced
	backends int    // of all owners
}

// selectOwner returns the owner to trace, and sets w.pick to one of its backends. Successive trips visit all owners
// before a second backend of any.
func (w *walk) selectOwner(owners []Owner) string {
	total := 0
	for _, o := range owners {
		total += max(o.Endpoints, 1)
	}
	skip := w.pick % total
	for backend := 0; ; backend++ {
		for _, o := range owners {
			if backend >= max(o.Endpoints, 1) {
				continue
			}
			if skip == 0 {
				w.pick = backend
				w.balancing = balancing{o.Node, total}
				return o.Node
			}
			skip--
		}
	}
}
