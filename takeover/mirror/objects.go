package mirror

import (
	"crypto/sha256"
	"crypto/sha3"
	"encoding/base32"
	"encoding/json"
	"fmt"
	"net/netip"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/validation"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/internal/calico/takeover/convert"
	"github.com/causeway-net/causeway/ipam"
)

// This file has the formats of libcalico-go/lib/backend/k8s/resources.

var (
	blockResource    = convert.Stored.WithResource("ipamblocks")
	affinityResource = convert.Stored.WithResource("blockaffinities")
	handleResource   = convert.Stored.WithResource("ipamhandles")
)

const (
	kindAffinity = "BlockAffinity"
	kindHandle   = "IPAMHandle"
	hostType     = "host" // the affinity type of nodes

	// Calico never releases a stash, so a stash needs no IPAMHandle.
	stashPrefix = ipam.StashPrefix
	// noHandle is what ipam/manifest writes for an allocation that had no handle.
	noHandle = "unknown"
)

// block is the part of an IPAMBlock from which affinities and handles derive.
type block struct {
	metav1.ObjectMeta
	damaged          bool
	cidr             netip.Prefix
	ownerType, owner string
	holders          map[string]holder // by the name of the IPAMHandle
}

// holder describes the allocations of one handle in one block.
type holder struct {
	id, node   string
	addresses  int
	persistent bool // it has no node while its machine is stopped
}

type affinity struct {
	metav1.ObjectMeta
	damaged bool
	spec    affinitySpec
}

type affinitySpec struct {
	Node    string                `json:"node"`
	Type    string                `json:"type,omitempty"`
	CIDR    string                `json:"cidr"`
	State   v3.BlockAffinityState `json:"state"`
	Deleted string                `json:"deleted"`
}

type handle struct {
	metav1.ObjectMeta
	damaged bool
	spec    handleSpec
}

type handleSpec struct {
	ID      string         `json:"handleID"`
	Blocks  map[string]int `json:"block"`
	Deleted bool           `json:"deleted"`
}

func identity(u *unstructured.Unstructured) metav1.ObjectMeta {
	return metav1.ObjectMeta{Name: u.GetName(), UID: u.GetUID(), ResourceVersion: u.GetResourceVersion()}
}

// decodeSpec reports whether u has a spec that fits into.
func decodeSpec(u *unstructured.Unstructured, into any) bool {
	spec, ok := u.Object["spec"].(map[string]any)
	return ok && runtime.DefaultUnstructuredConverter.FromUnstructured(spec, into) == nil
}

// parseBlock returns a block without owner and holders if Calico has marked the object as deleted.
func parseBlock(u *unstructured.Unstructured) *block {
	var spec struct {
		CIDR        string `json:"cidr"`
		Affinity    string `json:"affinity"`
		Deleted     bool   `json:"deleted"`
		Allocations []*int `json:"allocations"`
		Attributes  []struct {
			Handle    string            `json:"handle_id"`
			Secondary map[string]string `json:"secondary"`
		} `json:"attributes"`
	}
	damaged := &block{ObjectMeta: identity(u), damaged: true}
	if !decodeSpec(u, &spec) {
		return damaged
	}
	cidr, err := netip.ParsePrefix(spec.CIDR)
	if err != nil {
		return damaged
	}
	b := &block{ObjectMeta: identity(u), cidr: cidr.Masked(), holders: map[string]holder{}}
	if spec.Deleted {
		return b
	}
	b.ownerType, b.owner, _ = strings.Cut(spec.Affinity, ":")
	for _, i := range spec.Allocations {
		if i == nil {
			continue
		}
		if *i < 0 || *i >= len(spec.Attributes) {
			return damaged
		}
		attr := spec.Attributes[*i]
		id, _, _ := strings.Cut(attr.Handle, "\r") // as Calico's sanitizeHandle
		name := strings.ToLower(id)
		if id == noHandle || strings.HasPrefix(id, stashPrefix) || validation.IsDNS1123Subdomain(name) != nil {
			continue
		}
		persistent := ipam.Slot{Handle: id, Attrs: attr.Secondary}.Persistent()
		b.holders[name] = holder{id, attr.Secondary["node"], b.holders[name].addresses + 1, persistent}
	}
	return b
}

func parseAffinity(u *unstructured.Unstructured) *affinity {
	a := &affinity{ObjectMeta: identity(u)}
	a.damaged = !decodeSpec(u, &a.spec)
	return a
}

func parseHandle(u *unstructured.Unstructured) *handle {
	h := &handle{ObjectMeta: identity(u)}
	h.damaged = !decodeSpec(u, &h.spec)
	return h
}

// blockName returns the name of the IPAMBlock of a CIDR, or "" if the CIDR is invalid.
func blockName(cidr string) string {
	p, err := netip.ParsePrefix(cidr)
	if err != nil {
		return ""
	}
	return v3.BlockName(p)
}

// affinityName returns the name of the block's BlockAffinity, or "" if the block has no owner.
func (b *block) affinityName() string {
	if b.owner == "" {
		return ""
	}
	const maxLength = 252
	cidr := v3.BlockName(b.cidr)
	if name := b.owner + "-" + cidr; len(name) <= maxLength {
		return name
	}
	suffix := fmt.Sprintf("-%s-%.11s", cidr, fmt.Sprintf("%x", sha256.Sum256([]byte(b.owner+"+"+cidr))))
	return b.owner[:maxLength-len(suffix)] + suffix
}

// encode returns the object that c writes, in the format of Calico's version.
func (c *change) encode(calico takeover.Calico) (*unstructured.Unstructured, error) {
	u := &unstructured.Unstructured{}
	u.SetGroupVersionKind(convert.Stored.WithKind(c.kind))
	u.SetName(c.name)
	if c.old != nil {
		u.SetUID(c.old.UID)
		u.SetResourceVersion(c.old.ResourceVersion)
	}
	// Older versions ignore the type and the labels, so an unknown version gets both.
	since := func(minor int) bool { return calico.AtLeast(minor) || !calico.AtLeast(0) }
	if a, ok := c.spec.(*affinitySpec); ok {
		if since(30) {
			a.Type = hostType
		}
		if since(31) {
			u.SetLabels(affinityLabels(a))
		}
	}
	meta, err := json.Marshal(metav1.ObjectMeta{Labels: u.GetLabels()})
	if err != nil {
		return nil, err
	}
	u.SetAnnotations(map[string]string{"projectcalico.org/metadata": string(meta)})
	u.Object["spec"], err = runtime.DefaultUnstructuredConverter.ToUnstructured(c.spec)
	return u, err
}

// affinityLabels returns the labels by which Calico 3.31 and later list a node's affinities.
func affinityLabels(a *affinitySpec) map[string]string {
	hash, version := sha3.Sum256([]byte(a.Node)), "4"
	if strings.Contains(a.CIDR, ":") {
		version = "6"
	}
	return map[string]string{
		"projectcalico.org/hostname-hash": base32.StdEncoding.WithPadding(base32.NoPadding).EncodeToString(hash[:]),
		"projectcalico.org/affinity-type": hostType,
		"projectcalico.org/ip-version":    version,
	}
}
