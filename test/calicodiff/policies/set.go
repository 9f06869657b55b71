package policies

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// fields is a JSON object.
type fields = map[string]any

// Set is one case: the objects of a cluster, and Calico's verdicts for the probes of Seed.
type Set struct {
	Seed    uint64           `json:"seed"`
	Objects []map[string]any `json:"objects"`
	Calico  Verdicts         `json:"calico,omitempty"`
	// Checksum identifies the probes for which Calico was recorded.
	Checksum uint32 `json:"probes,omitempty"`
}

// Record stores Calico's verdicts.
func (s *Set) Record(probes []Probe, calico Verdicts) {
	s.Calico = calico
	s.Checksum = checksum(probes)
}

// Probes returns the probes of the recorded verdicts.
func (s *Set) Probes() ([]Probe, error) {
	probes := Probes(s.Seed)
	if s.Checksum != checksum(probes) {
		return nil, fmt.Errorf("seed %d: the generator of probes has changed; record Calico's verdicts again", s.Seed)
	}
	return probes, nil
}

func checksum(probes []Probe) uint32 {
	sum := crc32.NewIEEE()
	for _, p := range probes {
		fmt.Fprintln(sum, p.state, p.Src, p.Dst, p.Protocol, p.SrcPort, p.DstPort, p.ICMPType, p.ICMPCode, p.FirstDst)
	}
	return sum.Sum32()
}

// Manifests returns the objects as a YAML stream. It omits those that have only their name and the layout's fields.
func (s *Set) Manifests() string {
	var b strings.Builder
	for _, o := range s.Objects {
		if u := (unstructured.Unstructured{Object: o}); Fixed(o) && len(u.GetLabels()) == 0 {
			continue
		}
		b.WriteString("---\n")
		b.Write(marshal(o))
	}
	return b.String()
}

// Fixed reports whether every set has the object. Only its labels and annotations differ.
func Fixed(object map[string]any) bool { return object["apiVersion"] == "v1" }

// marshal returns one line of JSON, with a selector's && unescaped.
func marshal(v any) []byte {
	var b bytes.Buffer
	encoder := json.NewEncoder(&b)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(v); err != nil {
		panic(err) // the generator made a value that JSON does not have
	}
	return b.Bytes()
}

// clone returns a copy with the types of decoded JSON.
func (s *Set) clone() *Set {
	var out Set
	if err := json.Unmarshal(marshal(s), &out); err != nil {
		panic(err)
	}
	return &out
}

// WriteSets writes compressed JSON lines.
func WriteSets(path string, sets []*Set) error {
	var b bytes.Buffer
	w, err := gzip.NewWriterLevel(&b, gzip.BestCompression)
	if err != nil {
		return err
	}
	for _, s := range sets {
		if _, err := w.Write(marshal(s)); err != nil {
			return err
		}
	}
	return errors.Join(w.Close(), os.WriteFile(path, b.Bytes(), 0o644))
}

// ReadSets reads the file of WriteSets.
func ReadSets(path string) ([]*Set, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	r, err := gzip.NewReader(bytes.NewReader(data))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	var out []*Set
	for decoder := json.NewDecoder(r); ; {
		var s Set
		err := decoder.Decode(&s)
		if errors.Is(err, io.EOF) {
			return out, nil
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		out = append(out, &s)
	}
}
