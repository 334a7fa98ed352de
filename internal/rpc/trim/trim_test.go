package trim_test

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/admitd/admit/internal/rpc/trim"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// largest fills every text and signed number, so that a new one counts against the limit too.
func largest[M proto.Message](msg M) M {
	rows := map[protoreflect.Name]int{"lanes": 16, "held": 16, "totals": len(admitv1.Reason_name), "blocking": 80, "limits": 32}
	m := msg.ProtoReflect()
	for i := range m.Descriptor().Fields().Len() {
		switch f := m.Descriptor().Fields().Get(i); {
		case f.ContainingOneof() != nil && m.WhichOneof(f.ContainingOneof()) != nil:
		case f.IsMap():
			for i := range 32 {
				m.Mutable(f).Map().Set(protoreflect.ValueOf(fmt.Sprintf("%064d", i)).MapKey(), protoreflect.ValueOfInt64(1<<53))
			}
		case f.IsList():
			for range rows[f.Name()] {
				largest(m.Mutable(f).List().AppendMutable().Message().Interface())
			}
		case f.Kind() == protoreflect.MessageKind:
			largest(m.Mutable(f).Message().Interface())
		case f.Name() == "lane" || f.Name() == "bucket":
			m.Set(f, protoreflect.ValueOf(strings.Repeat("x", 64)))
		case f.Kind() == protoreflect.StringKind:
			m.Set(f, protoreflect.ValueOf(strings.Repeat("x", 128)))
		case f.Kind() == protoreflect.Int64Kind:
			m.Set(f, protoreflect.ValueOfInt64(math.MaxInt64))
		case f.Kind() == protoreflect.Int32Kind:
			m.Set(f, protoreflect.ValueOfInt32(math.MaxInt32))
		}
	}
	return msg
}

func TestTheLargestResponsesFitAndKeepTheirGrants(t *testing.T) {
	grant := largest(&admitv1.AcquireResponse{})
	shared := proto.Clone(grant)
	acquires, releases, claims := &admitv1.BatchAcquireResponse{}, &admitv1.BatchReleaseResponse{}, largest(&admitv1.NextDueResponse{})
	claims.Shedding.Held = slices.Repeat(claims.Shedding.Held, 1000)
	for range 1000 {
		acquires.Results = append(acquires.Results, &admitv1.BatchAcquireResult{Result: &admitv1.BatchAcquireResult_Response{Response: grant}})
		releases.Results = append(releases.Results, largest(&admitv1.BatchReleaseResult{}))
		claims.Claims = append(claims.Claims, largest(&admitv1.Claim{}))
	}
	for _, m := range []proto.Message{acquires, releases, claims} {
		if trim.Response(m); proto.Size(m) > 4<<20 {
			t.Errorf("%T has %d bytes", m, proto.Size(m))
		}
	}
	last := acquires.Results[999].GetResponse()
	for i, s := range []*admitv1.Shedding{last.Shedding, releases.Results[999].GetResponse().Shedding, claims.Shedding} {
		if !s.Truncated || !s.More || len(s.Lanes) != 16 {
			t.Errorf("response %d: truncated %v, more %v, %d lanes", i, s.Truncated, s.More, len(s.Lanes))
		}
	}
	if !proto.Equal(last.Decision.GetPermit(), grant.Decision.GetPermit()) || len(claims.Claims) != 1000 {
		t.Error("a grant was changed or removed")
	}
	if !last.Decision.WouldShed.Truncated {
		t.Error("would_shed is not marked as truncated")
	}
	if len(last.Limits) != 0 {
		t.Errorf("%d of 32 limits were kept, want none", len(last.Limits))
	}
	if !proto.Equal(grant, shared) {
		t.Error("a shared response was modified")
	}
}
