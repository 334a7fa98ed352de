package sidecar

import (
	"context"
	"slices"
	"time"

	"github.com/admitd/admit/internal/rpc/apilimit"
	"github.com/admitd/admit/internal/rpc/trim"
	"github.com/admitd/admit/internal/share"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// admission serves AdmissionService by forwarding calls to the cluster, and records in table which worker holds
// which permit.
type admission struct {
	admitv1.UnsafeAdmissionServiceServer
	up     *upstream
	table  *table
	shares *share.Cache
}

// Acquire implements AdmissionServiceServer.
func (a *admission) Acquire(ctx context.Context, in *admitv1.AcquireRequest) (*admitv1.AcquireResponse, error) {
	if share.EligibleExactly(in) {
		return a.spend(ctx, in, a.shares.Try(in))
	}
	if err := a.table.checkRoom(in.GetTenant()); err != nil {
		return nil, err
	}
	asked := time.Now()
	resp, err := a.up.acquire(ctx, in)
	if err == nil {
		a.shares.Observe(in, resp, asked)
		a.table.take(ctx, resp.GetDecision().GetPermit(), grantTerms{asked: asked, own: in.GetRequestId() != ""})
	}
	return resp, err
}

// spend finishes a request after its attempt on the leased tokens. It returns the local grant if
// there is one, and otherwise leaves the request to share.Cache.Forward.
func (a *admission) spend(ctx context.Context, in *admitv1.AcquireRequest, got share.Attempt) (*admitv1.AcquireResponse, error) {
	if got.Grant != nil {
		return got.Grant, nil
	}
	return a.shares.Forward(ctx, in, got, func(ctx context.Context) (*admitv1.AcquireResponse, error) { return a.up.acquireOnce(ctx, in) })
}

// BatchAcquire implements AdmissionServiceServer.
func (a *admission) BatchAcquire(ctx context.Context, in *admitv1.BatchAcquireRequest) (resp *admitv1.BatchAcquireResponse, err error) {
	if len(in.GetRequests()) <= apilimit.Items && slices.ContainsFunc(in.GetRequests(), share.EligibleExactly) {
		resp, err = a.shares.Batch(ctx, in, a.acquireRest)
	} else {
		resp, err = a.acquireAll(ctx, in)
	}
	trim.Response(resp)
	return resp, err
}

// acquireRest sends the cluster the part of a batch that leased tokens did not cover. It is a
// share.BatchSender.
func (a *admission) acquireRest(ctx context.Context, in *admitv1.BatchAcquireRequest, once bool) (*admitv1.BatchAcquireResponse, error) {
	if once {
		return a.up.batchAcquireOnce(ctx, in)
	}
	return a.acquireAll(ctx, in)
}

// acquireAll sends a batch to the cluster, and tracks the permits that are granted.
func (a *admission) acquireAll(ctx context.Context, in *admitv1.BatchAcquireRequest) (*admitv1.BatchAcquireResponse, error) {
	for _, req := range in.GetRequests() {
		if err := a.table.checkRoom(req.GetTenant()); err != nil {
			return nil, err
		}
	}
	asked := time.Now()
	resp, err := a.up.batchAcquire(ctx, in)
	if err != nil {
		return nil, err
	}
	for i, r := range resp.GetResults() {
		if i < len(in.GetRequests()) {
			req := in.GetRequests()[i]
			a.shares.Observe(req, r.GetResponse(), asked)
			a.table.take(ctx, r.GetResponse().GetDecision().GetPermit(), grantTerms{asked: asked, own: req.GetRequestId() != ""})
		}
	}
	return resp, nil
}

// Renew implements AdmissionServiceServer.
func (a *admission) Renew(ctx context.Context, in *admitv1.RenewRequest) (resp *admitv1.RenewResponse, err error) {
	a.table.beginRenew(in)
	asking, end := a.up.callContext(ctx, 0)
	defer end()
	var asked time.Time
	err = a.up.send(asking, 0, true, func(ctx context.Context, _ time.Duration) (err error) {
		asked = time.Now()
		resp, err = a.up.client.Permits().Renew(ctx, in)
		return err
	})
	if err == nil {
		a.table.renewed(ctx, in, resp.GetResults(), asked)
	}
	return resp, err
}

// Release implements AdmissionServiceServer.
func (a *admission) Release(ctx context.Context, in *admitv1.ReleaseRequest) (resp *admitv1.ReleaseResponse, err error) {
	batch := a.table.beginReleases(ctx, in)
	asking, end := a.up.callContext(ctx, 0)
	defer end()
	err = a.up.send(asking, 0, true, func(ctx context.Context, _ time.Duration) (err error) {
		resp, err = a.up.client.Permits().Release(ctx, batch[0].request)
		return err
	})
	a.table.endDeliveries(batch, nil, err)
	return resp, err
}

// BatchRelease implements AdmissionServiceServer.
func (a *admission) BatchRelease(ctx context.Context, in *admitv1.BatchReleaseRequest) (resp *admitv1.BatchReleaseResponse, err error) {
	batch := a.table.beginReleases(ctx, in.GetRequests()...)
	asking, end := a.up.callContext(ctx, 0)
	defer end()
	err = a.up.send(asking, 0, true, func(ctx context.Context, _ time.Duration) (err error) {
		resp, err = a.up.client.Admission().BatchRelease(ctx, batchRequest(batch))
		return err
	})
	a.table.endDeliveries(batch, resp.GetResults(), err)
	trim.Response(resp)
	return resp, err
}

// NextDue implements AdmissionServiceServer.
func (a *admission) NextDue(ctx context.Context, in *admitv1.NextDueRequest) (*admitv1.NextDueResponse, error) {
	if err := a.table.checkRoom(in.GetTenant()); err != nil {
		return nil, err
	}
	asked := time.Now()
	resp, err := a.up.nextDue(ctx, in)
	if err != nil {
		return nil, err
	}
	for _, c := range resp.GetClaims() {
		a.table.take(ctx, c.GetPermit(), grantTerms{asked: asked, own: in.GetRequestId() != "", claim: true})
	}
	trim.Response(resp)
	return resp, nil
}

// ReportDemand implements AdmissionServiceServer.
func (a *admission) ReportDemand(ctx context.Context, in *admitv1.ReportDemandRequest) (resp *admitv1.ReportDemandResponse, err error) {
	err = a.up.send(ctx, 0, true, func(ctx context.Context, _ time.Duration) (err error) {
		resp, err = a.up.client.Admission().ReportDemand(ctx, in)
		return err
	})
	return resp, err
}
