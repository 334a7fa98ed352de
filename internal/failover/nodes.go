package failover

import (
	"context"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/grpc/attributes"
	"google.golang.org/grpc/balancer"
	"google.golang.org/grpc/balancer/base"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/status"

	"github.com/admitd/admit/internal/rpc/errinfo"
)

const (
	// leaderTrailer carries the leader's address in the response to a forwarded call.
	leaderTrailer = "admit-leader"
	// maxHinted is how many addresses the client remembers from responses, in addition to the
	// configured ones.
	maxHinted = 8

	scheme = "admit"
	policy = "admit_leader"
)

func init() {
	balancer.Register(base.NewBalancerBuilder(policy, pickerBuilder{}, base.Config{}))
}

// Nodes is the set of nodes that a client knows, and its best guess of the leader. The gRPC
// resolvers get their addresses from it, and the pickers ask it where to send each call.
type Nodes struct {
	addrs []string
	// ready holds the connected nodes by address. It is atomic because gRPC may build a picker,
	// which sets it, while mu is held.
	ready atomic.Pointer[map[string]balancer.SubConn]

	mu sync.Mutex
	// hinted are the extra addresses learned from responses, newest last.
	hinted []string
	// leader is the address to prefer, or "".
	leader string
	// turn is the index in addrs followed by hinted at which choose starts looking if the leader is
	// unknown or not connected.
	turn int
	// generation is part of each address, so that changing it opens new connections.
	generation int
	resolvers  map[*nodeResolver]resolver.ClientConn
}

// NodesOf parses addr as one host:port, or several separated by commas. It returns nil for any
// other gRPC target, such as a Unix socket.
func NodesOf(addr string) *Nodes {
	if strings.HasPrefix(addr, "unix:") {
		return nil
	}
	n := &Nodes{resolvers: map[*nodeResolver]resolver.ClientConn{}}
	for a := range strings.SplitSeq(addr, ",") {
		a = strings.TrimSpace(a)
		if _, port, err := net.SplitHostPort(a); err != nil || port == "" || strings.Contains(a, "/") {
			return nil
		}
		n.addrs = append(n.addrs, a)
	}
	return n
}

// Addrs returns the configured addresses, which the caller must not change.
func (n *Nodes) Addrs() []string { return n.addrs }

// Connect returns a connection to addr that routes calls to the leader. nodes is NodesOf(addr); if that is nil, addr is
// dialled unchanged. main is true for the client's primary connection, and false for an extra one for long calls.
func Connect(addr string, nodes *Nodes, main bool, dial []grpc.DialOption) (*grpc.ClientConn, error) {
	if nodes == nil {
		return grpc.NewClient(addr, dial...)
	}
	return grpc.NewClient(scheme+":///"+addr, slices.Concat(dial, []grpc.DialOption{
		grpc.WithResolvers(&nodeResolver{nodes, main}),
		grpc.WithDefaultServiceConfig(`{"loadBalancingConfig": [{"` + policy + `": {}}]}`),
	})...)
}

// nodeResolver gives one connection the addresses of the cluster.
type nodeResolver struct {
	*Nodes
	main bool
}

// Scheme implements resolver.Builder.
func (r *nodeResolver) Scheme() string { return scheme }

// OverrideAuthority returns the first node's address, because a list of addresses is not a valid
// authority.
func (r *nodeResolver) OverrideAuthority(resolver.Target) string { return r.addrs[0] }

// Build implements resolver.Builder.
func (r *nodeResolver) Build(_ resolver.Target, cc resolver.ClientConn, _ resolver.BuildOptions) (resolver.Resolver, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.resolvers[r] = cc
	return r, cc.UpdateState(r.stateLocked())
}

// ResolveNow implements resolver.Resolver: there is nothing to look up.
func (r *nodeResolver) ResolveNow(resolver.ResolveNowOptions) {}

// Close implements resolver.Resolver.
func (r *nodeResolver) Close() {}

type (
	resolverKey   struct{}
	generationKey struct{}
)

func (r *nodeResolver) stateLocked() (state resolver.State) {
	for _, a := range slices.Concat(r.addrs, r.hinted) {
		host, _, _ := net.SplitHostPort(a) // validated when it was added
		state.Addresses = append(state.Addresses, resolver.Address{
			Addr: a, ServerName: host, Attributes: attributes.New(resolverKey{}, r).WithValue(generationKey{}, r.generation),
		})
	}
	return state
}

// updateLocked sends the current addresses to every gRPC connection.
func (n *Nodes) updateLocked() {
	for r, cc := range n.resolvers {
		_ = cc.UpdateState(r.stateLocked()) // if gRPC rejects an address, that node gets no calls
	}
}

// Prefer records addr as the leader, and connects to it if it is new.
func (n *Nodes) Prefer(addr string) {
	if _, _, err := net.SplitHostPort(addr); err != nil {
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.leader = addr
	if slices.Contains(n.addrs, addr) || slices.Contains(n.hinted, addr) {
		return
	}
	n.hinted = append(n.hinted, addr)
	n.hinted = n.hinted[max(0, len(n.hinted)-maxHinted):]
	n.updateLocked()
}

// Avoid records that a call to addr failed, so that the next call tries another node.
func (n *Nodes) Avoid(addr string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.leader == addr {
		n.leader = ""
	}
	all := slices.Concat(n.addrs, n.hinted)
	n.turn = (slices.Index(all, addr) + 1) % len(all)
}

// moveTo sends the calls that would go to a failed node to another.
func (n *Nodes) moveTo(failed, other string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.leader == failed {
		n.leader = ""
	}
	n.turn = max(slices.Index(slices.Concat(n.addrs, n.hinted), other), 0)
}

// Reconnect replaces all connections. Each old one closes when its calls have ended.
func (n *Nodes) Reconnect() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.generation++
	n.updateLocked()
}

// connected returns the addresses that have a connection.
func (n *Nodes) connected() []string {
	ready := n.ready.Load()
	if ready == nil {
		return nil
	}
	return slices.Sorted(maps.Keys(*ready))
}

// choose returns the connected address to call: the leader if possible, or else the first connected one at or after
// index n.turn. It returns "" if there is none.
func (n *Nodes) choose(ready map[string]balancer.SubConn) string {
	n.mu.Lock()
	defer n.mu.Unlock()
	if ready[n.leader] != nil {
		return n.leader
	}
	all := slices.Concat(n.addrs, n.hinted)
	for i := range all {
		if a := all[(n.turn+i)%len(all)]; ready[a] != nil {
			return a
		}
	}
	return ""
}

// Next returns the address that the next call goes to, or "".
func (n *Nodes) Next() string {
	ready := n.ready.Load()
	if ready == nil {
		return ""
	}
	return n.choose(*ready)
}

// pickerBuilder builds a new picker whenever the set of connected nodes changes.
type pickerBuilder struct{}

// Build implements base.PickerBuilder.
func (pickerBuilder) Build(info base.PickerBuildInfo) balancer.Picker {
	p := &picker{ready: make(map[string]balancer.SubConn, len(info.ReadySCs))}
	var from *nodeResolver
	for conn, at := range info.ReadySCs {
		p.ready[at.Address.Addr] = conn
		from, _ = at.Address.Attributes.Value(resolverKey{}).(*nodeResolver)
	}
	if from == nil {
		return base.NewErrPicker(balancer.ErrNoSubConnAvailable)
	}
	p.nodes = from.Nodes
	if from.main {
		p.nodes.ready.Store(&p.ready)
	}
	return p
}

// pickedKey is the context key of a call's PickedNode.
type pickedKey struct{}

// PickedNode is where the picker notes which node a call or stream went to.
type PickedNode struct {
	addr atomic.Pointer[string]
	// stream is the PickedNode of the shared stream (a session) that carries the call. It is linked rather than
	// copied, because the stream's node may not have been picked yet.
	stream atomic.Pointer[PickedNode]
}

// Attach returns a context whose call notes its node in p.
func (p *PickedNode) Attach(ctx context.Context) context.Context {
	return context.WithValue(ctx, pickedKey{}, p)
}

// Carry records that p's stream carries the call with this context.
func (p *PickedNode) Carry(call context.Context) {
	if picked, ok := call.Value(pickedKey{}).(*PickedNode); ok {
		picked.stream.Store(p)
	}
}

// Load returns the node's address, or nil if none has been picked.
func (p *PickedNode) Load() *string {
	if addr := p.addr.Load(); addr != nil {
		return addr
	}
	if stream := p.stream.Load(); stream != nil {
		return stream.Load()
	}
	return nil
}

type picker struct {
	nodes *Nodes
	ready map[string]balancer.SubConn
}

// Pick implements balancer.Picker.
func (p *picker) Pick(info balancer.PickInfo) (balancer.PickResult, error) {
	if pinned, ok := info.Ctx.Value(pinnedKey{}).(pin); ok {
		return pinned.pick(p.ready)
	}
	addr := p.nodes.choose(p.ready)
	if addr == "" {
		return balancer.PickResult{}, balancer.ErrNoSubConnAvailable
	}
	if picked, ok := info.Ctx.Value(pickedKey{}).(*PickedNode); ok {
		picked.addr.Store(&addr)
	}
	return balancer.PickResult{SubConn: p.ready[addr], Done: func(end balancer.DoneInfo) { p.nodes.NoteCallResult(addr, end) }}, nil
}

// NoteCallResult updates the guess of the leader from the trailer or error of a finished call to addr.
func (n *Nodes) NoteCallResult(addr string, end balancer.DoneInfo) {
	if hint := end.Trailer.Get(leaderTrailer); len(hint) == 1 && end.Err == nil {
		n.Prefer(hint[0])
		return
	}
	if code := status.Code(end.Err); code != codes.Unavailable && code != codes.DeadlineExceeded {
		return
	}
	if errinfo.Reason(end.Err) == errinfo.NotLeader {
		if leader := errinfo.Metadata(end.Err)["leader_addr"]; leader != "" && leader != addr {
			n.Prefer(leader)
			return
		}
	}
	n.Avoid(addr)
}
