package proxy

import (
	"errors"
	"net/http"
	"net/http/httputil"
	"net/url"

	"github.com/admitd/admit/internal/proxy/provider"
)

// upstream is the connection to a Target, and how its requests are written.
type upstream struct {
	Target
	index         int
	url           *url.URL
	transport     *http.Transport
	streamOptions streamOptions
	cacheHits     cacheHits
}

func newUpstreams(r *Route) (all []*upstream, priorities []int, err error) {
	for i, t := range r.AllTargets() {
		u, err := url.Parse(t.URL)
		if err != nil {
			return nil, nil, errors.New("target: is not a URL")
		}
		all = append(all, &upstream{Target: t, index: i, url: u, transport: newTransport(u, r.TargetTimeout)})
		priorities = append(priorities, t.Priority)
	}
	return all, priorities, nil
}

// resolve returns the target's URL for a request, given what route.strip has left of it. The query stays as it is.
func (u *upstream) resolve(in, rest *url.URL) *url.URL {
	out := &url.URL{Path: rest.Path, RawPath: rest.RawPath, RawQuery: in.RawQuery, ForceQuery: in.ForceQuery}
	(&httputil.ProxyRequest{Out: &http.Request{URL: out}}).SetURL(u.url)
	if rest.Path == "" || in.Path == "/" { // the target may be one endpoint
		out.Path, out.RawPath = u.url.Path, u.url.RawPath
	}
	return out
}

// outbound is a request as any target may see it.
type outbound struct {
	req  *http.Request
	body []byte
}

// address returns a copy of the request with this target's URL, model and key.
func (u *upstream) address(c *call, o outbound, secrets *credentials) outbound {
	out, rest := *o.req, c.url
	if u.Model != "" {
		req := c.providerRequest(o.body)
		if req.Rename(u.Model); req.Path != rest.Path {
			rest = &url.URL{Path: req.Path}
		}
		o.body = req.Body
	}
	out.URL, out.Header = u.resolve(c.in.URL, rest), out.Header.Clone() // the next target must not get this one's key
	out.Close = c.api.Streams && u.url.Scheme == "http"                 // llama.cpp hangs up after a stream without saying so
	u.authorize(out.Header, c.route.provider, secrets.providerKeys[u.ProviderKeyFile])
	return outbound{&out, o.body}
}

func (u *upstream) authorize(h http.Header, p provider.Provider, key string) {
	switch {
	case key == "":
	case u.ProviderKeyHeader != "":
		h.Set(u.ProviderKeyHeader, key)
	default:
		p.Authorize(h, key)
	}
}
