package server

import (
	"context"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func TestAScopedSessionGetsNoUnknownFieldsFromTheLeader(t *testing.T) {
	newerField := protowire.AppendVarint(protowire.AppendTag(nil, 1000, protowire.VarintType), 7)
	for _, p := range []*Permissions{nil, {Tenants: []string{"acme"}}} {
		c := &sessionCall{
			session:  &session{ctx: context.WithValue(t.Context(), identityKey{}, Identity{Permissions: p})},
			in:       &admitv1.SessionCall{Request: &admitv1.SessionCall_Acquire{Acquire: &admitv1.AcquireRequest{}}},
			response: newerField,
		}
		out := &admitv1.SessionAnswer{}
		if err := c.forwarded(out); err != nil {
			t.Fatal(err)
		}
		if kept := len(out.GetAcquire().ProtoReflect().GetUnknown()) > 0; kept == p.Scoped() {
			t.Errorf("scoped: %t, unknown fields kept: %t", p.Scoped(), kept)
		}
	}
}

func TestDenialsAreLoggedAtALimitedRate(t *testing.T) {
	var log auditLog
	now, logged := time.Now(), 0
	for range 100 {
		if _, ok := log.allowDenial(now); ok {
			logged++
		}
	}
	if suppressed, ok := log.allowDenial(now.Add(time.Second)); logged != 10 || suppressed != 90 || !ok {
		t.Errorf("logged %d, then reported %d suppressed (%t)", logged, suppressed, ok)
	}
}
