package sidecar

import (
	"testing"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func TestSessionsAnswerPings(t *testing.T) {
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
		})
	}
}
