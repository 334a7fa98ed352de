package tracing

import (
	"testing"

	"google.golang.org/grpc/metadata"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// Where nothing is traced a call pays nothing for it, whatever its caller says.
func TestNoTracesCostNothing(t *testing.T) {
	const sampled = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"
	off := New(nil, Codes{})
	ctx := metadata.NewIncomingContext(t.Context(), metadata.Pairs("traceparent", sampled))
	n := testing.AllocsPerRun(100, func() {
		ctx, span := off.StartCall(ctx, admitv1.AdmissionService_Acquire_FullMethodName, nil)
		way := off.StartHop(ctx, admitv1.AdmissionService_Acquire_FullMethodName, "n1")
		off.EndHop(way, nil)
		off.EndCall(span, nil, nil)
	})
	if n != 0 || off.StartSessionCall(ctx, sampled, admitv1.AdmissionService_Acquire_FullMethodName, nil) != nil {
		t.Errorf("it allocates %v times", n)
	}
}
