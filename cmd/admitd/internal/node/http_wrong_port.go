package node

import (
	"crypto/tls"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/grpc/codes"
)

// refuseGRPC makes the HTTP server respond to gRPC clients with an error that names the gRPC port. They would
// otherwise report a framing error. Other HTTP/2 requests are rejected, because the server's limits assume one
// request at a time on each connection.
func refuseGRPC(srv *http.Server, grpcAddr string) {
	_, port, _ := net.SplitHostPort(grpcAddr)
	srv.Protocols = new(http.Protocols)
	srv.Protocols.SetHTTP1(true)
	srv.Protocols.SetHTTP2(true)
	srv.Protocols.SetUnencryptedHTTP2(true)
	next := srv.Handler
	srv.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.ProtoMajor < 2:
			next.ServeHTTP(w, r)
		case !strings.HasPrefix(r.Header.Get("Content-Type"), "application/grpc"):
			writeText(w, http.StatusHTTPVersionNotSupported, "use HTTP/1.1")
		default:
			w.Header().Set("Content-Type", "application/grpc")
			w.Header().Set("Grpc-Status", strconv.Itoa(int(codes.Unavailable))) // so that a client tries its other addresses
			w.Header().Set("Grpc-Message", "this is the node's HTTP port; connect to its gRPC port, "+port)
		}
	})
}

// offerHTTP2 negotiates HTTP/2 with a client that speaks nothing else, so that refuseGRPC can respond.
func offerHTTP2(hello *tls.ClientHelloInfo, cfg *tls.Config) *tls.Config {
	if slices.Contains(hello.SupportedProtos, "h2") && !slices.Contains(hello.SupportedProtos, "http/1.1") {
		cfg = cfg.Clone()
		cfg.NextProtos = []string{"h2"}
	}
	return cfg
}
