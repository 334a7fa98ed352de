package proxy

import (
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/cmd/admitd/internal/proxy/fairlimit"
	"github.com/admitd/admit/cmd/admitd/internal/proxy/provider"
	"github.com/admitd/admit/cmd/admitd/internal/proxy/targets"
)

// call is a caller's parsed request. The handler fills it in. Once the main loop (see exchange) has it, only
// api.Kind can change, when the call is planned again under a new policy.
type call struct {
	id string
	in *http.Request
	// url is the request's URL without the route's path prefix.
	url     *url.URL
	arrived time.Time
	caller  caller
	// personal means that a route for this path has a request key with `caller: true`. The caller can then have
	// its own limits within its tenant, so it may have to wait when the tenant's other callers do not.
	personal bool

	group routeGroup
	// route is the group's first route until the body has been read. It is nil if no route matches the path.
	route *route
	// api is what the request asks of the target.
	api  provider.Call
	keys *client.Keys
	// limitedChat means that the body's max_tokens is the route's default_max_tokens, which a target may need in another field.
	limitedChat bool
	// listsModels means that the request is for the whole list of models.
	listsModels bool
	// tagsIDs is set if the IDs of stored objects in the response get the tenant's tag (see owner.go).
	tagsIDs *provider.OwnedPath
	// impatient means that the call does not wait for a permit or a target.
	impatient bool
	// stores means that the call concerns objects stored in a provider account, such as files and batches.
	stores   bool
	affinity targets.Affinity
	// A request for a stored object tries several routes, since any of their accounts may have it. routesLeft
	// means that more routes follow this one. skippedRoute is set on the last route if an earlier route was down or
	// failed.
	routesLeft, skippedRoute bool
}

// claim returns the call's empty claim on a limit. The caller gets its own sublimit only if c.personal is set,
// because a tenant's only API key must be able to use the tenant's whole share.
func (c *call) claim(l *fairlimit.Limit) fairlimit.Claim {
	if c.personal {
		return l.Claim(c.caller.tenant, c.caller.id())
	}
	return l.Claim(c.caller.tenant, "")
}

func (c *call) callerLeft() bool { return c.in.Context().Err() != nil }

// abandonedBefore reports whether the caller disconnected before it could get the refusal. A body timeout does not
// count, although it also ends the request's context.
func (c *call) abandonedBefore(refused *refusal) bool {
	return c.callerLeft() && refused.status != http.StatusRequestTimeout
}

// readsStored reports whether the call reads, cancels or deletes an object that the provider stores, such as a
// file. Such a call takes no concurrency slot, because the call that created the object may hold the pool's last
// slot.
func (c *call) readsStored() bool { return c.stores && !c.api.Generates() }

// seeksFurther reports whether any failure on this route passes the call on to the next.
func (c *call) seeksFurther() bool { return c.routesLeft && c.readsStored() }

func (c *call) waitLeft() time.Duration {
	if c.impatient {
		return 0
	}
	return c.route.MaxWait - time.Since(c.arrived)
}

// check refuses a request that could escape the target's path or echo the provider's key, a WebSocket, and a request
// that no route of the group allows.
func (c *call) check() *refusal {
	dots := func(segment string) bool {
		segment, _, _ = strings.Cut(segment, ";") // some servers drop parameters first
		return segment == "." || segment == ".."
	}
	switch {
	case c.in.Method == http.MethodTrace || c.in.Method == http.MethodConnect:
		return refuse(http.StatusBadRequest, "UNSUPPORTED", "the proxy does not forward TRACE or CONNECT")
	case strings.EqualFold(c.in.Header.Get("Upgrade"), "websocket"): // only this status makes Codex go on over HTTP at once
		return refuse(http.StatusUpgradeRequired, "UNSUPPORTED", "the proxy does not forward WebSockets; use HTTP")
	case slices.ContainsFunc(strings.FieldsFunc(c.url.Path, func(r rune) bool { return r == '/' || r == '\\' }), dots):
		return refuse(http.StatusBadRequest, "INVALID_FIELD", "the path must not have a . or .. segment")
	case !slices.ContainsFunc(c.group, func(r *route) bool { return c.checkRoute(r) == nil }):
		return c.checkRoute(c.route)
	}
	return nil
}

func (c *call) checkRoute(r *route) *refusal {
	switch {
	case !c.caller.pools.Allows(r.Pool):
		return refuse(http.StatusForbidden, "PERMISSION_DENIED", "this API key may not use this route")
	case !r.allows(c.url.Path):
		return refuse(http.StatusForbidden, "PERMISSION_DENIED", "the route's allow_paths lack %.200q", c.url.Path).forPath(c.url.Path)
	}
	return nil
}

func (c *call) providerRequest(body []byte) *provider.Request {
	return &provider.Request{Method: c.in.Method, Path: c.url.Path, ContentType: c.in.Header.Get("Content-Type"), Body: body}
}

// routesFor returns the routes to try in turn. There are several only for a stored object, which any account may have.
func (c *call) routesFor(req *provider.Request) ([]*route, *refusal) {
	if c.group.byModel() {
		if req.Stores() {
			return c.storageRoutes(), nil
		}
		r := c.group.routeFor(req.Model())
		if r == nil {
			return nil, unknownModel(req.Model())
		}
		c.route = r
	}
	return []*route{c.route}, c.checkRoute(c.route)
}

// storageRoutes returns the routes that forward a request for a stored object. If there are none, it returns one that
// will say why.
func (c *call) storageRoutes() []*route {
	allowed := slices.DeleteFunc(c.group.forStorage(), func(r *route) bool { return c.checkRoute(r) != nil }) // not empty; see call.check
	first := allowed[0]
	open := slices.DeleteFunc(allowed, func(r *route) bool {
		_, refused := c.on(r).read(c.providerRequest(nil))
		return refused != nil && refused.reason == noPrice
	})
	if len(open) == 0 {
		return []*route{first}
	}
	return open
}

func (c *call) affinityOf(req *provider.Request) targets.Affinity {
	if len(c.route.upstreams) > 1 && c.api.Kind != provider.Plain {
		if c.stores {
			return targets.Storage(c.caller.tenant)
		} else if key, short := req.Conversation(&c.api, c.in.Header); key != "" {
			if short {
				return targets.ShortConversation(c.caller.tenant, key)
			}
			return targets.Conversation(c.caller.tenant, key)
		}
	}
	return targets.Affinity{}
}

// read completes the call from its body, and plans it. It identifies the endpoint from the first target's URL.
func (c *call) read(req *provider.Request) (*plan, *refusal) {
	r := c.route
	req.Path = r.upstreams[0].resolve(c.in.URL, c.url).Path
	if r.DefaultMaxTokens > 0 && !r.generic() {
		c.limitedChat = req.LimitOutput(func(model string) int64 { return r.terms.OutputLimit(model, int64(r.DefaultMaxTokens)) })
	}
	var err error
	if c.api, err = r.provider.Read(req); err != nil {
		return nil, refuse(http.StatusBadRequest, "INVALID_BODY", "%v", err)
	}
	c.api.UnbilledFields = r.UnbilledFields
	c.api.ReadTools(req, r.ToolPrices)
	p, refused := r.policy()
	if refused != nil {
		return nil, refused
	}
	if c.api.Kind == provider.Free {
		name, lists := req.ListsModels()
		c.listsModels = lists && name == ""
	} else {
		c.keys, refused = c.keysOf(req, p)
		if refused != nil {
			return nil, refused
		}
	}
	c.stores = c.api.Kind == provider.Uncounted && req.Stores()
	c.affinity = c.affinityOf(req)
	return c.planUnder(p)
}
