package sidecar

import (
	"context"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// deniedFor is the delay after a denied lease. It is short so that leasing resumes soon
// after the credential is replaced.
const deniedFor = 2 * time.Second

// credentialCheckTimeout fits into the default timeout of a Kubernetes probe.
const credentialCheckTimeout = 500 * time.Millisecond

// denied reports whether the cluster rejected the sidecar's credential for a call.
func denied(err error) bool {
	return status.Code(err) == codes.Unauthenticated || outOfScope(err) || certificateRejected(err)
}

// outOfScope reports whether the credential is valid but does not allow the call. One
// item is enough to fail a batch, so the sidecar splits its own batches on this error.
func outOfScope(err error) bool { return status.Code(err) == codes.PermissionDenied }

// certificateRejected reports whether a node refused the client certificate in the TLS
// handshake. gRPC reports that as UNAVAILABLE, and keeps only the text of the alert.
func certificateRejected(err error) bool {
	st := status.Convert(err)
	_, alert, found := strings.Cut(st.Message(), "remote error: tls: ")
	return st.Code() == codes.Unavailable && found && strings.Contains(alert, "certificate")
}

// credentialRejected asks a node, because health checks carry no credential and an idle
// sidecar makes no other call. A node that is slow to answer has not rejected it.
func (p *Process) credentialRejected(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, credentialCheckTimeout)
	defer cancel()
	_, err := p.client.Cluster().ListMembers(ctx, &admitv1.ListMembersRequest{})
	return denied(err)
}

// failureResult is the metric label of a release that has no result.
func failureResult(err error) string {
	if outOfScope(err) {
		return "denied"
	}
	return "failed"
}

// reauthenticate repeats a call once if it fails as UNAUTHENTICATED. The stream or wait
// may have started with a token that has since been replaced and revoked.
func reauthenticate(ctx context.Context, call func(context.Context) error) error {
	if err := call(ctx); status.Code(err) != codes.Unauthenticated {
		return err
	}
	return call(ctx)
}

// denyAll stops all local grants. Keys that are still allowed resume with their next lease.
func (b *shareBook) denyAll() {
	b.mu.Lock()
	defer b.mu.Unlock()
	for e := b.recent.Front(); e != nil; e = e.Next() {
		b.deny(e.Value.(*account))
	}
}

// deny takes away an account's leased tokens and its fallback.
func (b *shareBook) deny(a *account) {
	a.onLoss = admitv1.TokenShare_ON_LOSS_UNSPECIFIED
	b.giveBackAll(a, "denied")
	b.schedule(a)
}

// grantingKeys returns the keys that have leased tokens or a fallback.
func (b *shareBook) grantingKeys() (keys []shareKey) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for e := b.recent.Front(); e != nil; e = e.Next() {
		if a := e.Value.(*account); a.left > 0 || survives(a.onLoss) {
			keys = append(keys, a.key)
		}
	}
	return keys
}

// denyRenewal stops renewing a permit that is out of the credential's scope.
func (t *table) denyRenewal(h *hold) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.holds[h.token] == h {
		t.lapse(h)
	}
}
