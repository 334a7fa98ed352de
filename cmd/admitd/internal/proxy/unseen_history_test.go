package proxy

import (
	"strconv"
	"testing"

	"github.com/admitd/admit/cmd/admitd/internal/proxy/provider"
)

func TestUnseenInputIsRememberedForAWhile(t *testing.T) {
	var u unseenInputs
	u.record("a", "m", 500)
	want := map[int]provider.Unseen{1: {Tokens: 500, LimitDivisor: 2}, 7: {Tokens: 500, LimitDivisor: 128}, 8: {Tokens: 500}, 200: {Tokens: 500}, 201: {Tokens: 3}}
	for calls := 1; calls <= 201; calls++ {
		if expected, listed := want[calls]; listed && u.predict("a", "m") != expected {
			t.Errorf("after %d calls: got %+v, want %+v", calls, u.predict("a", "m"), expected)
		}
		u.record("a", "m", 3)
	}
	if cold := (provider.Unseen{LimitDivisor: 1}); u.predict("b", "m") != cold || u.predict("a", "n") != cold {
		t.Error("another tenant or model shares the history")
	}
	for i := range maxInputHistories {
		u.record(strconv.Itoa(i), "m", 0)
	}
	if len(u.histories) != maxInputHistories {
		t.Errorf("there are %d histories", len(u.histories))
	}
}
