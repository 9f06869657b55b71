package install

import (
	"errors"
	"path/filepath"
	"slices"
)

// A takeover converts Calico's lists in place if they have a plugin of another installer. Istio's and Kuma's installers
// select a file when they start, and maintain their entry only there. In a copy, the entry would outlive its binary.
// The original of such an inherited list has the suffix aside.

// inherited returns the lists of Calico that call Causeway's plugin.
func inherited(dir string) []*conflist {
	return slices.DeleteFunc(listsWith(dir, Plugin), func(l *conflist) bool { return !exists(l.path + aside) })
}

// inherit converts lists in place. It begins with the last one, because Istio's own list is a copy of a later one.
func (c Calico) inherit(lists []*conflist) error {
	for _, l := range slices.Backward(lists) {
		if err := writeFile(l.path+aside, l.source, 0o600); err != nil {
			return err
		}
		if err := replaceFile(l.path, l.source, c.convert(l)); err != nil {
			return err
		}
	}
	return nil
}

// restoreLists puts Calico's plugin back into the lists that call Causeway's. Their chained plugins stay as they are now.
//
// Calico's installer is about to overwrite its list, and a mesh needs time to add its plugin again. So TakeoverFile
// holds a list with chained plugins until EndRevert, unless it would hide Multus.
func (c Calico) restoreLists() error {
	original := c.original()
	for _, l := range slices.Backward(listsWith(c.ConfDir, Plugin)) {
		from := original
		if backup, err := readConflist(l.path + aside); err == nil && backup.index(calicoPlugin) >= 0 {
			from = backup
		}
		var err error
		switch name := filepath.Base(l.path); {
		case name == TakeoverFile && (from == nil || len(l.chained()) == 0):
			err = remove(l.path)
		case name != File && from != nil:
			l.keys, l.plugins[l.index(Plugin)] = from.keys, from.plugins[from.index(calicoPlugin)]
			err = replaceFile(l.path, l.source, l.bytes())
		}
		if err != nil {
			return err
		}
	}
	lists, path := c.calicoLists(), filepath.Join(c.ConfDir, TakeoverFile)
	if len(lists) > 0 && len(lists[0].chained()) > 0 && !exists(path) && !ownedByIstio(lists[0].path) && !c.hasMultus() {
		if err := writeFile(path, lists[0].source, 0o644); err != nil {
			return err
		}
	}
	errs := []error{remove(path + aside)}
	for _, l := range lists {
		errs = append(errs, remove(l.path+aside))
	}
	return errors.Join(errs...)
}

// EndRevert removes the TakeoverFile that Restore left. It keeps the file if Calico's own list lacks some of its
// chained plugins, and returns those: their installers have selected TakeoverFile.
func (c Calico) EndRevert() (keptFor []string, err error) {
	keptFor, err = c.removeCopy()
	return keptFor, errors.Join(err, c.writeDelegate()) // a new node had no list of Calico at Restore
}

func (c Calico) removeCopy() (keptFor []string, err error) {
	lists := c.calicoLists()
	if len(lists) < 2 || filepath.Base(lists[0].path) != TakeoverFile {
		return nil, nil
	}
	if keptFor = missing(lists[0].chained(), lists[1].types()); len(keptFor) > 0 {
		return keptFor, nil
	}
	return nil, remove(lists[0].path)
}

// original returns a list with Calico's plugin, or nil.
func (c Calico) original() *conflist {
	if lists := c.calicoLists(); len(lists) > 0 {
		return lists[0]
	}
	for _, l := range inherited(c.ConfDir) {
		if backup, err := readConflist(l.path + aside); err == nil && backup.index(calicoPlugin) >= 0 {
			return backup
		}
	}
	return nil
}

// missing returns the elements of want that have lacks.
func missing(want, have []string) []string {
	return slices.DeleteFunc(slices.Clone(want), func(s string) bool { return slices.Contains(have, s) })
}
