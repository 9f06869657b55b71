// Package nodeshard defines the NodeShard objects, in which the controller publishes the parts of all Nodes that agents
// read. A kubelet's status update changes no NodeShard, so it reaches no agent. The package does no I/O.
//
// The objects "shard-0" to "shard-N" hold the nodes. The object "index" commits them: it has their number and their
// digest, and is written last. Shards that do not match the index must not be used. The controller also rewrites the
// index at a fixed interval, which proves that the shards are current. The object "replicas" is independent of the
// index, and lists the controller replicas that serve the pods.
package nodeshard

import (
	"crypto/sha256"
	"encoding/hex"
	"strconv"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/causeway-net/causeway/internal/datastore/podstream"
)

const (
	// Kind is the kind of the index and of the shards.
	Kind = "NodeShard"
	// Path is the URL path of the objects.
	Path = "/apis/causeway-net.github.io/v1/nodeshards"
	// IndexName is the name of the object that has the Index.
	IndexName = "index"
	// ReplicasName is the name of the object that has the Replicas.
	ReplicasName = "replicas"
	// Format is the value of Index.Format in this release. Increase it when agents need more of a Node than before:
	// agents ignore other formats, and watch the Nodes.
	Format = 1
)

// Resource is the resource of the objects.
var Resource = schema.GroupVersionResource{Group: "causeway-net.github.io", Version: "v1", Resource: "nodeshards"}

// OnDemand lists the resources of projectcalico.org that Index.Empty may name. An agent that reads one late keeps I2,
// because none of them allows or denies a packet by itself. An agent ignores the index for a resource to which its
// peers or policies may refer.
var OnDemand = []string{
	"bfdconfigurations", "bgpfilters", "caliconodestatuses", "globalnetworksets", "networksets",
	"stagedglobalnetworkpolicies", "stagedkubernetesnetworkpolicies", "stagednetworkpolicies",
}

// Object is a NodeShard. It has one of Index, Nodes and Replicas.
type Object struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`

	Index    *Index    `json:"index,omitempty"`
	Nodes    []byte    `json:"nodes,omitempty"` // see Decode
	Replicas []Replica `json:"replicas,omitempty"`
}

// Replica is the entry of one controller replica, which only that replica renews.
type Replica struct {
	podstream.Replica
	RenewTime metav1.Time `json:"renewTime"`
}

// Index commits a set of shards.
type Index struct {
	Format int    `json:"format"`
	Shards int    `json:"shards"`
	Nodes  int    `json:"nodes"`
	Digest string `json:"digest"`
	// NodesVersion is a resourceVersion of Nodes. The shards contain every change up to it.
	NodesVersion string           `json:"nodesVersion"`
	RenewTime    metav1.MicroTime `json:"renewTime"`
	RenewSeconds int              `json:"renewSeconds"` // the longest time between two writes of the index
	// Empty lists the resources of OnDemand that have no objects.
	Empty []string `json:"empty,omitempty"`
}

// Interval returns RenewSeconds, limited to the range of the CRD.
func (i *Index) Interval() time.Duration {
	return time.Duration(min(max(i.RenewSeconds, 1), 60)) * time.Second
}

// ShardName returns the name of shard i.
func ShardName(i int) string { return "shard-" + strconv.Itoa(i) }

// Shard is the content of one shard with its checksum.
type Shard struct {
	Data []byte
	Sum  [sha256.Size]byte
}

// NewShard computes the checksum of Object.Nodes.
func NewShard(data []byte) Shard { return Shard{data, sha256.Sum256(data)} }

// Digest returns the value of Index.Digest for shards.
func Digest(shards []Shard) string {
	h := sha256.New()
	for i := range shards {
		h.Write(shards[i].Sum[:])
	}
	return hex.EncodeToString(h.Sum(nil)[:16])
}
