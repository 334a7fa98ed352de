package node

import (
	"net"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func TestTheHTTPPortNamesTheGRPCPort(t *testing.T) {
	t.Parallel()
	c := newTrio(t)
	for n, transport := range map[*Node]credentials.TransportCredentials{
		startNode(t, testConfig(t)): insecure.NewCredentials(),
		c.start(t)[0]:               credentials.NewTLS(c.caller(t, "")),
	} {
		conn, err := grpc.NewClient(n.HTTPAddr(), grpc.WithTransportCredentials(transport))
		if err != nil {
			t.Fatal(err)
		}
		_, err = admitv1.NewAdmissionServiceClient(conn).Acquire(soon(t), &admitv1.AcquireRequest{})
		_ = conn.Close()
		_, port, _ := net.SplitHostPort(n.GRPCAddr())
		if status.Code(err) != codes.Unavailable || !strings.HasSuffix(err.Error(), "gRPC port, "+port) {
			t.Errorf("%s: got %v, want the port %s", transport.Info().SecurityProtocol, err, port)
		}
	}
}
