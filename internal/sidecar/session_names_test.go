package sidecar

import (
	"testing"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
	admitv1alpha1 "github.com/admitd/admit/proto/admit/v1alpha1"
)

func TestSessionsAnswerPingsAndTheAlphaName(t *testing.T) {
	n := realNode(t)
	p, _ := runs(t, n, Config{Listen: "127.0.0.1:0"})
	for name, addr := range map[string]string{"node": n.GRPCAddr(), "sidecar": p.Addr()} {
		t.Run(name, func(t *testing.T) {
			conn := calls(t, addr)
			stream, err := admitv1.NewSessionServiceClient(conn).Session(soon(t))
			if err != nil {
				t.Fatal(err)
			}
			for range 2 {
				if err := stream.Send(&admitv1.SessionRequest{}); err != nil {
					t.Fatal(err)
				}
				if resp, err := stream.Recv(); err != nil || len(resp.GetAnswers()) != 0 {
					t.Fatalf("a ping got %v, %v", resp, err)
				}
			}

			alpha, err := admitv1alpha1.NewSessionServiceClient(conn).Session(soon(t))
			if err != nil {
				t.Fatal(err)
			}
			acquire := &admitv1alpha1.SessionCall_Acquire{Acquire: &admitv1.AcquireRequest{Pool: "wide", Tenant: "acme"}}
			if err := alpha.Send(&admitv1alpha1.SessionRequest{Calls: []*admitv1alpha1.SessionCall{{Id: 7, Request: acquire}}}); err != nil {
				t.Fatal(err)
			}
			resp, err := alpha.Recv()
			if err != nil || resp.GetAnswers()[0].GetId() != 7 || resp.GetAnswers()[0].GetAcquire().GetDecision().GetPermit() == nil {
				t.Fatalf("the alpha name got %v, %v", resp, err)
			}
		})
	}
}
