package server

import (
	"context"
	"errors"
	"fmt"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/rpc/codec"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/server/internal/authz"
)

// authorizer applies package authz to the calls that enter the cluster at this node, over gRPC, HTTP or a session.
// The leader does not authorize a call again after a follower has forwarded it.
type authorizer struct {
	scopes authz.Scopes
	audit  *auditLog
}

func newAuthorizer(r reads, audit *auditLog) *authorizer {
	view := func(ctx context.Context, stale bool, fn func(*admission.State)) error {
		_, err := r.view(ctx, stale, func(st *admission.State, _ admission.Instant, _ admission.Wall) { fn(st) })
		return err
	}
	return &authorizer{scopes: authz.Scopes{View: view}, audit: audit}
}

// allow checks the method and, unless it is nil, the request. It may edit the request to fit the caller's scope,
// for example by setting an empty tenant filter.
func (a *authorizer) allow(ctx context.Context, id Identity, method string, req any) error {
	err := authz.CheckCall(id.Permissions, id.Node, method, req)
	if err == nil && req != nil && codec.ExcessOf(req) == nil { // an overlong request is empty, and is rejected next
		err = a.scopes.Check(ctx, id.Permissions, req)
	}
	if err != nil && errors.As(err, new(*authz.DeniedError)) {
		a.audit.denied(id, method, peerAddress(ctx), err.Error())
	}
	return err
}

func (a *authorizer) unary(gate checkpoint) grpc.UnaryServerInterceptor {
	return func(ctx context.Context, req any, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (resp any, err error) {
		id, authenticated := ctx.Value(identityKey{}).(Identity)
		if authenticated {
			if err := a.allow(ctx, id, info.FullMethod, req); err != nil {
				return nil, err
			}
		}
		if authenticated && mayWait(req) {
			watched, end := gate.watch(ctx, id)
			resp, err = handler(watched, req)
			err = end(err)
		} else {
			resp, err = handler(ctx, req)
		}
		rule, _ := authz.RuleFor(info.FullMethod)
		if data, forwarded := resp.(encoded); forwarded && (rule.Audited || id.Permissions.Scoped() || asksForSecret(req) || mayHaveUnknownCategory(req, data)) {
			resp, err = decodeResponse(info.FullMethod, data)
		}
		if rule.Audited || (rule.AuditedForOperators && authenticated && id.Permissions.Operates()) {
			a.audit.logChange(ctx, info.FullMethod, req, resp, err)
		}
		if err != nil {
			return resp, a.listCategoriesInError(ctx, err)
		}
		authz.Redact(id.Permissions, resp)
		a.listCategoriesInItems(ctx, req, resp)
		return resp, nil
	}
}

// asksForSecret reports whether the response must be redacted even for a caller without a scope.
func asksForSecret(req any) bool {
	r, ok := req.(*admitv1.GetPoolRequest)
	return ok && r.GetWithSecret()
}

func (a *authorizer) stream(gate checkpoint) grpc.StreamServerInterceptor {
	return func(srv any, stream grpc.ServerStream, info *grpc.StreamServerInfo, handler grpc.StreamHandler) (err error) {
		ctx := stream.Context()
		id, authenticated := ctx.Value(identityKey{}).(Identity)
		if authenticated {
			if err := a.allow(ctx, id, info.FullMethod, nil); err != nil {
				return err
			}
		}
		if authenticated && !id.Node {
			watched, end := gate.watch(ctx, id)
			err = end(handler(srv, &authorizedStream{stream, a, watched, id, info.FullMethod}))
		} else {
			err = handler(srv, stream)
		}
		if rule, _ := authz.RuleFor(info.FullMethod); rule.Audited {
			a.audit.logChange(ctx, info.FullMethod, nil, nil, err)
		}
		return err
	}
}

// authorizedStream checks each request and redacts each response.
type authorizedStream struct {
	grpc.ServerStream
	authorizer *authorizer
	ctx        context.Context
	id         Identity
	method     string
}

func (s *authorizedStream) Context() context.Context { return s.ctx }

func (s *authorizedStream) RecvMsg(m any) error {
	if err := s.ServerStream.RecvMsg(m); err != nil {
		return err
	}
	if err := s.ctx.Err(); err != nil {
		return err
	}
	return s.authorizer.allow(s.ctx, s.id, s.method, m)
}

func (s *authorizedStream) SendMsg(m any) error {
	if err := s.ctx.Err(); err != nil {
		return err
	}
	authz.Redact(s.id.Permissions, m)
	return s.ServerStream.SendMsg(m)
}

// decodeResponse decodes the leader's response to a forwarded call.
func decodeResponse(method string, data encoded) (proto.Message, error) {
	resp, err := answerOf(method)
	if err != nil {
		return nil, fmt.Errorf("find the response type of %s: %w", method, err)
	}
	// Discard unknown fields from a newer leader, because this node could not redact them.
	if err := (proto.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(data, resp); err != nil {
		return nil, fmt.Errorf("decode the leader's response: %w", err)
	}
	return resp, nil
}
