package server

import (
	"testing"

	"google.golang.org/grpc/metadata"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

const (
	callersTrace = "4bf92f3577b34da6a3ce929d0e0e4736"
	callersSpan  = "00f067aa0ba902b7"
	sampled      = "00-" + callersTrace + "-" + callersSpan + "-01"
	unsampled    = "00-" + callersTrace + "-" + callersSpan + "-00"
)

// Where nothing is traced a call pays nothing for it, whatever its caller says.
func TestNoTracesCostNothing(t *testing.T) {
	off := newTraces(nil)
	ctx := metadata.NewIncomingContext(t.Context(), metadata.Pairs("traceparent", sampled))
	n := testing.AllocsPerRun(100, func() {
		ctx, span := off.taken(ctx, admitv1.AdmissionService_Acquire_FullMethodName, nil)
		way := off.onward(ctx, admitv1.AdmissionService_Acquire_FullMethodName, "n1")
		endOnward(way, nil)
		endCall(span, nil, nil)
	})
	if n != 0 || off.carried(ctx, sampled, admitv1.AdmissionService_Acquire_FullMethodName, nil) != nil {
		t.Errorf("it allocates %v times", n)
	}
}
