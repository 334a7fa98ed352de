package raftstore

import (
	"testing"

	"github.com/admitd/admit/raftstore/peer"
)

func TestSuccessor(t *testing.T) {
	type checks = []*peer.LeaderCheck
	view := func(id string, last uint64, lost bool) *peer.LeaderCheck {
		return &peer.LeaderCheck{NodeID: id, LeaderID: "leader", LastIndex: last, Lost: lost}
	}
	for name, tt := range map[string]struct {
		checks checks
		voters int
		want   string
	}{
		"one of three":      {checks{view("a", 9, true), view("b", 9, false)}, 3, ""},
		"no other response": {checks{view("a", 9, true)}, 3, ""},
		"two of four":       {checks{view("a", 9, true), view("b", 9, true)}, 4, ""},
		"longest log":       {checks{view("a", 9, true), view("b", 8, true)}, 3, "a"},
		"equal logs":        {checks{view("a", 9, true), view("b", 9, true)}, 3, "b"},
		"one in pre-vote":   {checks{view("a", 9, true), {NodeID: "b", LastIndex: 9, Lost: true}}, 3, "a"},
		"best notices last": {checks{view("a", 9, false), view("b", 8, true), view("c", 8, true), view("d", 8, true)}, 5, "a"},
	} {
		if got := successor(tt.checks, tt.voters); got != tt.want {
			t.Errorf("%s: got %q, want %q", name, got, tt.want)
		}
	}
}
