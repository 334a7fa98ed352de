// Package loopback lets a program authenticate to a node on the same machine without TLS.
package loopback

import (
	"context"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/local"
)

// Token returns dial options that send a bearer token without TLS. They refuse any connection that leaves
// the machine.
func Token(token string) []grpc.DialOption {
	return []grpc.DialOption{
		grpc.WithTransportCredentials(local.NewCredentials()),
		grpc.WithPerRPCCredentials(plaintextBearer{"authorization": "Bearer " + token}),
	}
}

type plaintextBearer map[string]string

// GetRequestMetadata implements credentials.PerRPCCredentials.
func (b plaintextBearer) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	return b, nil
}

// RequireTransportSecurity implements credentials.PerRPCCredentials.
func (plaintextBearer) RequireTransportSecurity() bool { return false }
