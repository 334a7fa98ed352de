package server

import (
	"context"
	"testing"
)

func TestAHandlerCanSeeWhoCalls(t *testing.T) {
	gate := checkpoint{guard: fakeGuard("")} // what comes without a token is ann's
	ctx, err := gate.authenticate(context.Background())
	if err != nil || identityOf(ctx).Name != "ann" {
		t.Errorf("got %+v, %v", identityOf(ctx), err)
	}
	if got := identityOf(context.Background()); got != (Identity{}) {
		t.Errorf("somebody stands where nobody asked: %+v", got)
	}
}
