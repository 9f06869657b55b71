package policycmd

import (
	"reflect"
	"strings"
	"testing"
)

// encoding/gob silently skips a stored field whose name the type lacks.
func TestFieldsOfVersion1(t *testing.T) {
	const stored = `Node Reporter Source.Addresses Source.More Dest.Addresses Dest.More IPv6 Port.Protocol Port.Number Port.Other
		Service.Namespace Service.Name Service.PortName Service.Address SNAT In Out Denied Answered Estimated First Last
		Counters.Started Counters.Completed Counters.Established Counters.Midstream
		Counters.Packets Counters.Bytes Counters.ReplyPackets Counters.ReplyBytes`
	for path := range strings.FieldsSeq(stored) {
		in := reflect.TypeFor[exportRecord]()
		for name := range strings.SplitSeq("Record."+path, ".") {
			field, ok := in.FieldByName(name)
			if !ok || len(field.Index) != 1 {
				t.Fatalf("export files of version 1 have the field %s", path)
			}
			in = field.Type
		}
	}
}
