package v3

import "encoding/json"

// Domains are the DNS names of a rule. A nil list is no condition, and an empty list matches nothing.
type Domains []string

// UnmarshalJSON reads null as an empty list. A template without names renders null, which must not match every address.
func (d *Domains) UnmarshalJSON(data []byte) error {
	var names []string
	err := json.Unmarshal(data, &names)
	*d = append(Domains{}, names...)
	return err
}
