package publish

import (
	"regexp"
	"slices"
	"strings"
)

// missing stands for a value that the last run did not produce.
const missing = "not measured"

var commitPattern = regexp.MustCompile(`on commit ([\w.-]+)`)

// section is the text that one benchmark has written.
type section string

// commit returns the commit that was measured.
func (s section) commit() string {
	match := commitPattern.FindStringSubmatch(string(s))
	if match == nil {
		return "unknown"
	}
	return match[1]
}

// row returns the first row of a group that has one of the names. A group begins with a row of one cell in italics. The
// group "" is the rows before a table's first group.
func (s section) row(group string, names ...string) row {
	current := ""
	for line := range strings.Lines(string(s)) {
		cells := parseRow(line)
		switch {
		case cells == nil:
			current = ""
		case len(cells) == 1:
			current = strings.Trim(cells[0], "*")
		case current == group && slices.Contains(names, cells[0]):
			return cells
		}
	}
	return nil
}

// row is the cells of a table's row. The first one is its name.
type row []string

// parseRow returns nil for a line outside a table.
func parseRow(line string) row {
	line, inTable := strings.CutPrefix(strings.TrimSpace(line), "|")
	if !inTable {
		return nil
	}
	cells := strings.Split(strings.TrimSuffix(line, "|"), "|")
	for i, cell := range cells {
		cells[i] = strings.TrimSpace(cell)
	}
	return cells
}

func (r row) cell(column int) string {
	if column >= len(r) || r[column] == "" {
		return missing
	}
	return r[column]
}

// value returns a cell without the ratio that may follow its value.
func (r row) value(column int) string {
	value, _, _ := strings.Cut(r.cell(column), ", **")
	return value
}

// ratio returns the bold number of a cell.
func (r row) ratio(column int) string {
	_, rest, _ := strings.Cut(r.cell(column), "**")
	ratio, _, found := strings.Cut(rest, "**")
	if !found {
		return missing
	}
	return ratio
}
