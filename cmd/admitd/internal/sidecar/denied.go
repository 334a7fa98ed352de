package sidecar

import (
	"context"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/admitd/admit/internal/rpc/errinfo"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// credentialCheckTimeout fits into the default timeout of a Kubernetes probe.
const credentialCheckTimeout = 500 * time.Millisecond

// credentialRejected reports whether the cluster rejects the sidecar's credential. It makes a call
// of its own, because nodes do not authenticate health checks, and an idle sidecar may make no other
// call. A timeout does not count as a rejection.
func (p *Process) credentialRejected(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, credentialCheckTimeout)
	defer cancel()
	_, err := p.client.Cluster().ListMembers(ctx, &admitv1.ListMembersRequest{})
	return errinfo.Denied(err)
}

// reauthenticate repeats a call once if it fails as UNAUTHENTICATED. The stream or wait may have
// started with a bearer token that has since been replaced and revoked.
func reauthenticate(ctx context.Context, call func(context.Context) error) error {
	if err := call(ctx); status.Code(err) != codes.Unauthenticated {
		return err
	}
	return call(ctx)
}

// denyRenewal stops renewing a permit that is out of the credential's scope.
func (t *table) denyRenewal(h *hold) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.renewable(h) {
		t.lapse(h)
	}
}
