package apitest

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	reflectionpb "google.golang.org/grpc/reflection/grpc_reflection_v1"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/admitd/admit/admission"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/raftstore"
	"github.com/admitd/admit/server"
)

// roleGuard maps tokens to permissions. A call without a token is a member's.
type roleGuard struct{ sync.Map }

func (g *roleGuard) Identify(_ *tls.ConnectionState, token string) (server.Identity, bool) {
	if token == "" {
		return server.Identity{Name: "n2", Node: true}, true
	}
	p, ok := g.Load(token)
	if !ok && token != "secret-expired" {
		return server.Identity{}, false
	}
	permissions, _ := p.(*server.Permissions)
	return server.Identity{Name: strings.TrimPrefix(token, "secret-"), Permissions: permissions}, ok
}

func newRoleGuard() *roleGuard {
	g := &roleGuard{}
	for name, p := range Roles() {
		g.Store("secret-"+name, p)
	}
	return g
}

// laggingFollower has applied only the policy until it is told to catch up.
type laggingFollower struct {
	*Store
	lead *Store
}

func (f laggingFollower) ViewAt(p raftstore.ReadPoint, fn func(*admission.State, admission.Instant, admission.Wall)) {
	if p.Index == 0 {
		f.Store.ViewAt(p, fn)
		return
	}
	f.lead.ViewAt(p, fn)
}

// guarded is a leader and a follower that know the credentials of newRoleGuard.
type guarded struct {
	t                *testing.T
	guard            *roleGuard
	store            *Store
	leader, follower *harness
}

func startGuarded(t *testing.T) *guarded {
	g := &guarded{t: t, guard: newRoleGuard(), store: NewStore()}
	follow := NewStore()
	policy := admission.ApplyPolicy{ExpectedRevision: admission.AnyRevision, Policy: admission.Policy{Pools: []admission.PoolPolicy{{
		Name: "email", MaxActive: 1000, Events: admission.EventsPolicy{Enabled: true},
		Lanes:      []admission.LanePolicy{{Name: "transactional"}, {Name: "marketing"}},
		Categories: map[string]string{"otp": "transactional", "ads": "marketing"},
		Buckets:    []admission.BucketPolicy{{Name: "provider", Scope: admission.ScopePool, Capacity: 100_000, Refill: 1, Period: time.Hour}},
	}, {Name: "sms"}}}}
	g.store.apply(raftstore.Request{Op: policy})
	follow.apply(raftstore.Request{Op: policy})
	opts := server.Options{Guard: g.guard, Peers: insecure.NewCredentials()}
	g.leader = startWith(t, g.store, opts, insecure.NewCredentials())
	addr := Listening(t, g.leader.server)
	follow.leader = raftstore.Leader{NodeID: "n1", GRPCAddr: addr}
	follow.fail = &raftstore.NotLeaderError{LeaderAddr: addr, LeaderID: "n1"}
	g.follower = startWith(t, laggingFollower{follow, g.store}, opts, insecure.NewCredentials())
	return g
}

func (g *guarded) as(name string) context.Context {
	return metadata.AppendToOutgoingContext(Soon(g.t), "authorization", "Bearer secret-"+name)
}

func (g *guarded) permit(tenant, category string) string {
	g.t.Helper()
	resp, err := g.leader.Acquire(g.as("admin"), &admitv1.AcquireRequest{Pool: "email", Tenant: tenant, Category: category})
	if resp.GetDecision().GetPermit() == nil {
		g.t.Fatalf("no permit: %v, %v", resp, err)
	}
	return resp.GetDecision().GetPermit().GetToken()
}

func (g *guarded) proposals() int {
	g.store.mu.Lock()
	defer g.store.mu.Unlock()
	return len(g.store.seen)
}

// methods returns the descriptors of all that the server serves, except health checks.
func (g *guarded) methods() (all []protoreflect.MethodDescriptor) {
	stream, err := reflectionpb.NewServerReflectionClient(g.leader.Conn).ServerReflectionInfo(g.as("admin"))
	if err == nil {
		err = stream.Send(&reflectionpb.ServerReflectionRequest{MessageRequest: &reflectionpb.ServerReflectionRequest_ListServices{}})
	}
	if err != nil {
		g.t.Fatal(err)
	}
	listed, err := stream.Recv()
	services := listed.GetListServicesResponse().GetService()
	if err != nil || len(services) == 0 || stream.CloseSend() != nil {
		g.t.Fatalf("list the services: got %v, %v", listed, err)
	}
	for _, service := range services {
		name := service.GetName()
		desc, err := protoregistry.GlobalFiles.FindDescriptorByName(protoreflect.FullName(name))
		if err != nil {
			g.t.Fatal(err)
		}
		methods := desc.(protoreflect.ServiceDescriptor).Methods()
		for i := 0; i < methods.Len() && name != "grpc.health.v1.Health"; i++ {
			all = append(all, methods.Get(i))
		}
	}
	return all
}

func fullMethod(m protoreflect.MethodDescriptor) string {
	return "/" + string(m.Parent().FullName()) + "/" + string(m.Name())
}

func newMessage(desc protoreflect.MessageDescriptor) proto.Message {
	typ, _ := protoregistry.GlobalTypes.FindMessageByName(desc.FullName())
	return typ.New().Interface()
}

// request builds a request about a tenant from the names of its fields, so it covers new RPCs.
func (g *guarded) request(desc protoreflect.MessageDescriptor, tenant string) proto.Message {
	m := newMessage(desc).ProtoReflect()
	for i := range desc.Fields().Len() {
		f := desc.Fields().Get(i)
		var v protoreflect.Value
		switch name := f.Name(); {
		case f.Kind() == protoreflect.MessageKind && (name == "requests" || name == "entries" || name == "events" || name == "filter" || name == "lease"):
			v = protoreflect.ValueOfMessage(g.request(f.Message(), tenant).ProtoReflect())
		case f.Kind() != protoreflect.StringKind:
			continue
		case name == "pool" || name == "domain":
			v = protoreflect.ValueOfString("email")
		case name == "tenant":
			v = protoreflect.ValueOfString(tenant)
		case name == "key" || name == "consumer" || desc.Name() == "EventSpec":
			v = protoreflect.ValueOfString("job")
		case name == "token" || name == "tokens":
			v = protoreflect.ValueOfString(g.permit(tenant, "otp"))
		default:
			continue
		}
		if f.IsList() {
			m.Mutable(f).List().Append(v)
		} else {
			m.Set(f, v)
		}
	}
	return m.Interface()
}

// A callPath makes a call one way, and returns the response or error as text. It returns
// notOnPath for a method that it does not carry.
type callPath func(caller string, m protoreflect.MethodDescriptor, req proto.Message) (codes.Code, string)

const notOnPath = codes.Code(99)

func (g *guarded) paths() map[string]callPath {
	return map[string]callPath{
		"gRPC": g.overGRPC(g.leader), "forwarded": g.overGRPC(g.follower),
		"HTTP": g.overHTTP(g.leader), "forwarded HTTP": g.overHTTP(g.follower),
		"session": g.overSession(g.leader), "forwarded session": g.overSession(g.follower),
	}
}

func (g *guarded) overGRPC(h *harness) callPath {
	return func(caller string, m protoreflect.MethodDescriptor, req proto.Message) (codes.Code, string) {
		ctx, cancel := context.WithCancel(g.as(caller))
		defer cancel()
		desc := &grpc.StreamDesc{ClientStreams: m.IsStreamingClient(), ServerStreams: m.IsStreamingServer()}
		stream, err := h.Conn.NewStream(ctx, desc, fullMethod(m))
		resp := newMessage(m.Output())
		if err == nil {
			_ = stream.SendMsg(req) // RecvMsg returns the status
			_ = stream.CloseSend()
			err = stream.RecvMsg(resp)
		}
		return status.Code(err), protojson.Format(resp) + protojson.Format(status.Convert(err).Proto())
	}
}

func (g *guarded) overHTTP(h *harness) callPath {
	api := h.server.HTTPAPI(g.guard, 1)
	return func(caller string, m protoreflect.MethodDescriptor, req proto.Message) (codes.Code, string) {
		r := httptest.NewRequest("POST", fullMethod(m), bytes.NewBufferString(protojson.Format(req)))
		r.Header.Set("Content-Type", "application/json")
		r.Header.Set("Authorization", "Bearer secret-"+caller)
		w := httptest.NewRecorder()
		api.ServeHTTP(w, r)
		var failure struct{ Code codes.Code }
		if json.Unmarshal(w.Body.Bytes(), &failure) != nil && w.Code == 404 {
			return notOnPath, ""
		}
		return failure.Code, w.Body.String()
	}
}

func (g *guarded) overSession(h *harness) callPath {
	return func(caller string, _ protoreflect.MethodDescriptor, req proto.Message) (codes.Code, string) {
		call := &admitv1.SessionCall{Id: 1}
		switch r := req.(type) {
		case *admitv1.AcquireRequest:
			call.Request = &admitv1.SessionCall_Acquire{Acquire: r}
		case *admitv1.RenewRequest:
			call.Request = &admitv1.SessionCall_Renew{Renew: r}
		case *admitv1.ReleaseRequest:
			call.Request = &admitv1.SessionCall_Release{Release: r}
		default:
			return notOnPath, ""
		}
		ctx, cancel := context.WithCancel(g.as(caller))
		defer cancel()
		stream, err := admitv1.NewSessionServiceClient(h.Conn).Session(ctx)
		if err != nil {
			g.t.Fatal(err)
		}
		_ = stream.Send(&admitv1.SessionRequest{Calls: []*admitv1.SessionCall{call}}) // Recv returns the status
		resp, err := stream.Recv()
		if err != nil {
			return status.Code(err), err.Error()
		}
		return codes.Code(resp.GetAnswers()[0].GetFailure().GetCode()), protojson.Format(resp)
	}
}
