package policycmd

import (
	"bufio"
	"compress/gzip"
	"encoding/gob"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/causeway-net/causeway/flows"
	"github.com/causeway-net/causeway/flows/analysis"
)

// An export file is a gzip stream with the header and the tables as two lines of JSON, and then the records in
// encoding/gob, which decodes several times faster. The Go names of the records' fields are part of the format.
const (
	exportFormat = "causeway-flows-export"
	// Version 2 adds DNS names. A file without them has version 1, which older releases read.
	exportVersion = 2
)

// Export is the input of all analyses.
type Export struct {
	Report  *flows.Report
	Cluster *analysis.Cluster
}

type exportHeader struct {
	Format  string `json:"format"`
	Version int    `json:"version"`
}

type exportTables struct {
	Report     flows.Report       `json:"report"` // without its records
	Records    int                `json:"records"`
	Cluster    analysis.Cluster   `json:"cluster"`
	Identities []*flows.Identity  `json:"identities"`
	Decisions  [][]flows.Decision `json:"decisions"`
}

type exportRecord struct {
	flows.Record // without identities and decisions
	// Refs has the indexes of the source, the destination and the decisions.
	Refs [3]uint
}

// intern returns the index of a value in a table, and appends the value if its key is new.
func intern[K comparable, V any](index map[K]uint, table *[]V, key K, value V) uint {
	if _, ok := index[key]; !ok {
		index[key], *table = uint(len(*table)), append(*table, value)
	}
	return index[key]
}

// Write writes the export file.
func (e *Export) Write(w io.Writer) error {
	t := exportTables{Report: *e.Report, Records: len(e.Report.Records), Cluster: *e.Cluster}
	t.Report.Records = nil
	identities, decisions, refs := map[*flows.Identity]uint{}, map[string]uint{}, make([][3]uint, t.Records)
	version := 1
	for i := range refs {
		r := &e.Report.Records[i]
		if r.DNS.Read {
			version = exportVersion
		}
		key, _ := json.Marshal(r.Decisions) // the type always encodes
		refs[i] = [3]uint{
			intern(identities, &t.Identities, r.Source.Identity, r.Source.Identity), intern(identities, &t.Identities, r.Dest.Identity, r.Dest.Identity),
			intern(decisions, &t.Decisions, string(key), r.Decisions),
		}
	}
	zip := gzip.NewWriter(w)
	lines, records := json.NewEncoder(zip), gob.NewEncoder(zip)
	err := errors.Join(lines.Encode(exportHeader{exportFormat, version}), lines.Encode(t))
	for i := 0; i < len(refs) && err == nil; i++ {
		r := exportRecord{e.Report.Records[i], refs[i]}
		r.Source.Identity, r.Dest.Identity, r.Decisions = nil, nil, nil
		err = records.Encode(&r)
	}
	if err != nil {
		return err
	}
	return zip.Close()
}

// ReadExport is the inverse of Write.
func ReadExport(r io.Reader) (*Export, error) {
	var header exportHeader
	zip, err := gzip.NewReader(r)
	stream := bufio.NewReader(zip)
	decodeLine := func(into any) error {
		line, err := stream.ReadBytes('\n')
		if err != nil {
			return err
		}
		return json.Unmarshal(line, into)
	}
	if err != nil || decodeLine(&header) != nil || header.Format != exportFormat {
		return nil, errors.New("it is not a compressed file of `flows export`")
	}
	if header.Version < 1 || header.Version > exportVersion {
		return nil, fmt.Errorf("it has version %d, but this release reads versions 1 to %d; upgrade causewayctl", header.Version, exportVersion)
	}
	var t exportTables
	if err = decodeLine(&t); err == nil {
		err = t.readRecords(gob.NewDecoder(stream))
	}
	if err != nil {
		return nil, fmt.Errorf("it is damaged or incomplete: %w", err)
	}
	return &Export{&t.Report, &t.Cluster}, nil
}

func (t *exportTables) readRecords(records *gob.Decoder) error {
	if slices.Contains(t.Identities, nil) {
		return errors.New("an identity is null")
	}
	t.Report.Records = make([]flows.Record, 0, min(max(t.Records, 0), 1<<20))
	for {
		var r exportRecord
		switch err := records.Decode(&r); {
		case errors.Is(err, io.EOF) && len(t.Report.Records) == t.Records:
			return nil
		case err != nil:
			return err
		case max(r.Refs[0], r.Refs[1]) >= uint(len(t.Identities)) || r.Refs[2] >= uint(len(t.Decisions)):
			return errors.New("a record has an invalid reference")
		}
		r.Source.Identity, r.Dest.Identity, r.Decisions = t.Identities[r.Refs[0]], t.Identities[r.Refs[1]], t.Decisions[r.Refs[2]]
		t.Report.Records = append(t.Report.Records, r.Record)
	}
}
