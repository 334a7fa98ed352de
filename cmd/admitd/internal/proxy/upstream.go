package proxy

import (
	"cmp"
	"errors"
	"net/http"
	"net/http/httputil"
	"net/url"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/admitd/admit/cmd/admitd/internal/proxy/provider"
	"github.com/admitd/admit/cmd/admitd/internal/proxy/targets"
)

// serverSlack and accountSlack are the values of targets.Spec.Slack. A conversation moves off a busy self-hosted
// server sooner, because calls queue there. A provider account has no queue.
const serverSlack, accountSlack = 2, 8

// upstream is a Target in service, with the state for sending requests to it.
type upstream struct {
	Target
	index int
	// id identifies the target, and is the same on all proxies with the same configuration.
	id  string
	url *url.URL
	*link
}

// link is the state of an upstream that survives a reload, if the upstream's id and timeout stay the same.
type link struct {
	// timeout is the longest time that a call may get no data.
	timeout time.Duration
	// lastModel is the model in the last generating call to a self-hosted target, or nil.
	lastModel atomic.Pointer[string]

	transport     *http.Transport
	streamOptions streamOptions
	cacheHits     cacheHits
}

// newUpstreams builds a route's upstreams. It reuses the links of unchanged targets in replaced, which may be nil.
func newUpstreams(r *Route, replaced *route) (all []*upstream, specs []targets.Spec, err error) {
	for i, t := range r.AllTargets() {
		u := &upstream{Target: t, index: i, id: t.URL + " " + t.Model + " " + filepath.Base(t.ProviderKeyFile)}
		if u.url, err = url.Parse(t.URL); err != nil {
			return nil, nil, errors.New("target: is not a URL")
		}
		same := func(other *upstream) bool { return other.id == u.id }
		for slices.ContainsFunc(all, same) {
			u.id += "+"
		}
		timeout := cmp.Or(t.IdleTimeout, r.TargetTimeout)
		reusable := func(old *upstream) bool { return same(old) && old.timeout == timeout }
		if replaced != nil && slices.ContainsFunc(replaced.upstreams, reusable) {
			u.link = replaced.upstreams[slices.IndexFunc(replaced.upstreams, same)].link
		} else {
			u.link = &link{timeout: timeout, transport: newTransport(u.url, timeout)}
		}
		spec := targets.Spec{ID: u.id, Server: t.URL, Priority: t.Priority, MaxCalls: t.MaxCalls, Slack: serverSlack}
		if t.ProviderKeyFile != "" && !t.SelfHosted {
			spec.Slack = accountSlack
		}
		all, specs = append(all, u), append(specs, spec)
	}
	return all, specs, nil
}

// resolve returns the target's URL for a request, given what route.strip has left of it. The query stays as it is.
func (u *upstream) resolve(in, rest *url.URL) *url.URL {
	out := &url.URL{Path: rest.Path, RawPath: rest.RawPath, RawQuery: in.RawQuery, ForceQuery: in.ForceQuery}
	(&httputil.ProxyRequest{Out: &http.Request{URL: out}}).SetURL(u.url)
	if rest.Path == "" || in.Path == "/" { // the target's URL may be a whole endpoint, so add no slash
		out.Path, out.RawPath = u.url.Path, u.url.RawPath
	}
	return out
}

// outbound is a request to be sent to a target, with its buffered body.
type outbound struct {
	req  *http.Request
	body []byte
}

// address returns a copy of the request with this target's URL, model and key.
func (u *upstream) address(c *call, o outbound, secrets *credentials) outbound {
	out, rest := *o.req, c.url
	if u.Model != "" {
		req := c.providerRequest(o.body)
		req.Rename(u.Model)
		if req.Path != rest.Path {
			rest = &url.URL{Path: req.Path}
		}
		o.body = req.Body
	}
	out.URL, out.Header = u.resolve(c.in.URL, rest), out.Header.Clone() // the next target must not get this one's key
	if c.limitedChat {
		o.body = provider.SpellChatLimit(o.body, out.URL.Path, cmp.Or(u.Model, c.api.Model()))
	}
	out.Close = c.api.Streams && u.url.Scheme == "http" // llama.cpp hangs up after a stream without saying so
	u.authorize(&out, c.route.provider, secrets)
	return outbound{&out, o.body}
}

// authorize adds the target's key, if it has one. That key alone then chooses the account: SDKs send the organization or
// project in the caller's environment, which the provider would refuse with this key, or bill instead.
func (u *upstream) authorize(req *http.Request, p provider.Provider, secrets *credentials) {
	key := secrets.providerKeys[u.ProviderKeyFile]
	if key == "" {
		return
	}
	for _, name := range accountHeaders {
		req.Header.Del(name)
	}
	if u.ProviderKeyHeader != "" {
		req.Header.Set(u.ProviderKeyHeader, key)
	} else {
		p.Authorize(req.Header, key)
	}
}
