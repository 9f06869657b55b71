package services

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"os"

	"github.com/causeway-net/causeway/bgp"
	"github.com/causeway-net/causeway/internal/process/rundir"
)

// stateFile saves the advertised routes for the next agent. It is a sequence of JSON lists of bgp.Change, the first of
// which has all routes. Each update appends a list, so its cost is proportional to the change. The file is rewritten
// when it has doubled in size.
type stateFile struct {
	path         string
	appendBudget int // changes that may be appended before a rewrite; 0 until this agent has written the file
}

// parseStateFile replays the changes in data and returns the resulting routes.
func parseStateFile(data []byte) (adverts []bgp.Advert, err error) {
	for d := json.NewDecoder(bytes.NewReader(data)); ; {
		var changes []bgp.Change
		if err := d.Decode(&changes); errors.Is(err, io.EOF) {
			return adverts, nil
		} else if err != nil {
			return nil, err
		}
		adverts = bgp.Apply(adverts, changes)
	}
}

// write saves an update. adverts is the complete list after the changes.
func (r *stateFile) write(adverts []bgp.Advert, changes []bgp.Change) error {
	if len(changes) <= r.appendBudget && r.add(changes) == nil {
		r.appendBudget -= len(changes)
		return nil
	}
	r.appendBudget = 0
	data, err := json.Marshal(adverts)
	if err != nil {
		return err
	}
	if err := rundir.Save(r.path, data); err != nil {
		return err
	}
	r.appendBudget = len(adverts)
	return nil
}

func (r *stateFile) add(changes []bgp.Change) error {
	data, err := json.Marshal(changes)
	if err != nil {
		return err
	}
	f, err := os.OpenFile(r.path, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	return errors.Join(err, f.Close())
}
