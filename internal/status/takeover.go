package status

import "slices"

func formatTakeover(st *Status) []string {
	switch t := st.Takeover; {
	case t == nil:
		return nil
	case t.Step == "":
		return row("%s", t.Phase)
	default:
		return row("%s, %s", t.Phase, t.Step)
	}
}

// omits reports whether a field describes a part that a passive agent does not run.
func (st *Status) omits(f Field) bool {
	return st.Passive && slices.Contains([]string{"Peers", "Speaker", "Routes"}, f.Name)
}
