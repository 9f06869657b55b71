package watch

import (
	"reflect"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/model"
)

func every(d time.Duration) *metav1.Duration { return &metav1.Duration{Duration: d} }

func TestBFDConfiguration(t *testing.T) {
	self := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "n1", Labels: map[string]string{"rack": "1"}}}
	config := func(name, nodes string, interfaces ...v3.BFDInterface) *v3.BFDConfiguration {
		return &v3.BFDConfiguration{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: v3.BFDConfigurationSpec{NodeSelector: nodes, Interfaces: interfaces}}
	}
	s := build(
		self,
		config("b", "", v3.BFDInterface{MatchPattern: "*"}),
		config("a", "rack == '1'", v3.BFDInterface{
			MatchPattern: "eth*", MinimumRecvInterval: every(10 * time.Millisecond), MinimumSendInterval: every(100 * time.Millisecond),
			IdleSendInterval: every(10 * time.Millisecond), Multiplier: 5,
		}),
		config("c", "rack == '2'", v3.BFDInterface{MatchPattern: "eth0"}),
	)
	want := []model.BFDTimers{
		{Match: "eth*", Receive: 10 * time.Millisecond, Send: 100 * time.Millisecond, Idle: time.Second, Multiplier: 5},
		model.DefaultBFDTimers,
	}
	if !reflect.DeepEqual(s.BFD, want) || len(s.Problems) > 0 {
		t.Errorf("%+v, %v; want %+v", s.BFD, s.Problems, want)
	}
	for field, bad := range map[string]v3.BFDInterface{
		"matchPattern":        {MatchPattern: "eth*0"},
		"minimumRecvInterval": {MatchPattern: "*", MinimumRecvInterval: every(time.Millisecond)},
		"minimumSendInterval": {MatchPattern: "*", MinimumSendInterval: every(time.Hour)},
		"idleSendInterval":    {MatchPattern: "*", IdleSendInterval: every(0)},
		"multiplier":          {MatchPattern: "*", Multiplier: 256},
	} {
		s := build(self, config("bad", "", bad), config("good", "", v3.BFDInterface{MatchPattern: "*"}))
		if got := problems(s); !strings.Contains(got, "bad .spec.interfaces[0]."+field+" is ") || len(s.BFD) != 1 {
			t.Errorf("%s: %+v, problems %s", field, s.BFD, got)
		}
	}
}

// TestDetection checks that failureDetectionMode enables BFD for directly connected peers, and the annotation for all.
func TestDetection(t *testing.T) {
	mode := func(m v3.FailureDetectionMode) *v3.FailureDetectionMode { return &m }
	for _, tc := range []struct {
		mode       *v3.FailureDetectionMode
		annotation string
		want       model.Detection
		problem    string
	}{
		{nil, "", model.DetectNone, ""},
		{mode("None"), "", model.DetectNone, ""},
		{mode("BFDIfDirectlyConnected"), "", model.DetectConnected, ""},
		{mode("BFDIfDirectlyConnected"), "BFD", model.DetectAlways, ""},
		{nil, "BFD", model.DetectAlways, ""},
		{nil, "bfd", model.DetectNone, `must be "BFD"`},
		{mode("None"), "BFD", model.DetectNone, "because failureDetectionMode is None"},
	} {
		p := &v3.BGPPeer{ObjectMeta: metav1.ObjectMeta{Name: "tor"}, Spec: v3.BGPPeerSpec{PeerIP: "192.0.2.1", ASNumber: 1, FailureDetectionMode: tc.mode}}
		b := &v3.BGPConfiguration{ObjectMeta: metav1.ObjectMeta{Name: "default"}}
		if tc.annotation != "" {
			p.Annotations = map[string]string{AnnotationDetection: tc.annotation}
			b.Annotations = p.Annotations
		}
		s := build(p)
		if s.Peers[0].Detection != tc.want || !strings.Contains(problems(s), tc.problem) || tc.problem == "" && len(s.Problems) > 0 {
			t.Errorf("%+v: %q, problems %s", tc, s.Peers[0].Detection, problems(s))
		}
		if mesh := build(b).BGP.MeshDetection; (mesh == model.DetectAlways) != (tc.annotation == "BFD") {
			t.Errorf("%+v: the mesh has %q", tc, mesh)
		}
	}
	s := build(&v3.BGPPeer{ObjectMeta: metav1.ObjectMeta{Name: "tor"}, Spec: v3.BGPPeerSpec{PeerIP: "192.0.2.1", ASNumber: 1, FailureDetectionMode: mode("Echo")}})
	if len(s.Peers) > 0 || !strings.Contains(problems(s), "must be one of None, BFDIfDirectlyConnected") {
		t.Errorf("%+v, %s", s.Peers, problems(s))
	}
}
