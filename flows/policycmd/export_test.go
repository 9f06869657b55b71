package policycmd

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"os"
	"reflect"
	"strings"
	"testing"
)

// encoding/gob silently skips a stored field whose name the type lacks.
func TestStoredFields(t *testing.T) {
	const stored = `Node Reporter Source.Addresses Source.More Dest.Addresses Dest.More IPv6 Port.Protocol Port.Number Port.Other
		Service.Namespace Service.Name Service.PortName Service.Address SNAT In Out Denied Answered Estimated First Last
		Counters.Started Counters.Completed Counters.Established Counters.Midstream
		Counters.Packets Counters.Bytes Counters.ReplyPackets Counters.ReplyBytes
		DNS.Chains DNS.Read DNS.Expired DNS.More Expiry`
	for path := range strings.FieldsSeq(stored) {
		in := reflect.TypeFor[exportRecord]()
		for name := range strings.SplitSeq("Record."+path, ".") {
			field, ok := in.FieldByName(name)
			if !ok || len(field.Index) != 1 {
				t.Fatalf("export files have the field %s", path)
			}
			in = field.Type
		}
	}
}

// Older releases ignore DNS names, so they must refuse a file that has some, and only such a file.
func TestWrittenVersion(t *testing.T) {
	for path, want := range map[string]int{fixture: 1, namedFixture: 2} {
		var file bytes.Buffer
		must(0, must(ReadExport(bytes.NewReader(must(os.ReadFile(path))))).Write(&file))
		var header exportHeader
		if must(0, json.NewDecoder(must(gzip.NewReader(&file))).Decode(&header)); header.Version != want {
			t.Errorf("%s is written as version %d", path, header.Version)
		}
	}
}
