package proxy

import (
	"context"
	"strconv"
	"testing"
	"testing/synctest"
)

func (u *unseenInputs) run(id historyID, tokens int64) {
	c := u.claim(id)
	c.record(tokens)
	c.release()
}

// next returns the prediction, and how many more calls may rely on it.
func (u *unseenInputs) next(id historyID) (tokens int64, room int) {
	for ; ; room++ {
		c := u.claim(id)
		defer c.release()
		if unseen := c.predict(); unseen.Unbounded {
			return unseen.Tokens, room
		}
	}
}

func TestUnseenInputAndItsWindowAreRememberedForAWhile(t *testing.T) {
	var u unseenInputs
	own := historyID{tenant: "a", model: "m"}
	burst := []*inputClaim{u.claim(own), u.claim(own), u.claim(own), u.claim(own), u.claim(own)}
	for _, c := range burst { // the window becomes 4, 8 and then no more than twice the 3 that are open
		c.record(500)
		c.release()
	}
	for ended := len(burst); ended <= 201; ended++ {
		wantTokens, wantRoom := int64(500), 8
		if ended > 200 {
			wantTokens, wantRoom = 3, minWindow
		}
		if tokens, room := u.next(own); tokens != wantTokens || room != wantRoom {
			t.Fatalf("after %d calls: %d tokens and a window of %d, want %d and %d", ended, tokens, room, wantTokens, wantRoom)
		}
		u.run(own, 3)
	}
	if tokens, _ := u.next(historyID{tenant: "b", model: "m"}); tokens != 0 || len(u.histories) != 1 {
		t.Errorf("another tenant, whose calls were refused, gets %d tokens and leaves %d histories", tokens, len(u.histories))
	}
	for i := range maxInputHistories {
		u.run(historyID{tenant: strconv.Itoa(i)}, 0)
	}
	if len(u.histories) != maxInputHistories {
		t.Errorf("there are %d histories", len(u.histories))
	}
}

func TestACallThatGivesUpLeavesTheWindowToTheNext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var u unseenInputs
		var id historyID
		running, _, gone, next, last := u.claim(id), u.claim(id), u.claim(id), u.claim(id), u.claim(id)
		ctx, giveUp := context.WithCancel(t.Context())
		go gone.awaitWindow(ctx)
		for _, c := range []*inputClaim{next, last} {
			synctest.Wait()
			go c.awaitWindow(t.Context())
		}
		giveUp()
		synctest.Wait()
		running.release()
		if !gone.predict().Unbounded || next.predict().Unbounded || !last.predict().Unbounded {
			t.Errorf("in the window: %v, %v and %v, want only the second", gone.inWindow, next.inWindow, last.inWindow)
		}
	})
}
