package proxy

import (
	"cmp"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"time"

	"github.com/admitd/admit/cmd/admitd/internal/proxy/provider"
	"github.com/admitd/admit/cmd/admitd/internal/proxy/targets"
)

const probeTimeout = 3 * time.Second

// probe checks a target's health by requesting its list of models. A server whose engine hangs still returns that, so
// a self-hosted target is also asked to generate one token, once rememberModel has a model for it. Other targets are
// not, because they might bill for it.
func (r *route) probe(ctx context.Context, u *upstream, secrets *credentials) targets.Event {
	if r.generic() { // a generic API has no request that is known to be safe as a probe
		return targets.ProbePassed
	}
	ask := func(method, path string, body []byte) targets.Event {
		req := u.probeRequest(method, path)
		u.authorize(req, r.provider, secrets)
		return u.sendProbe(ctx, req, body)
	}
	listed, model := ask(http.MethodGet, "/models", nil), u.lastModel.Load()
	if listed != targets.ProbePassed || !u.SelfHosted || model == nil {
		return listed
	}
	generated := ask(http.MethodPost, "/chat/completions", oneTokenBody(*model))
	if generated != targets.ProbePassed {
		return targets.ProbeGotNoToken
	}
	return targets.ProbePassed
}

// rememberModel makes probes ask for a model that is in use. Any other might have to be loaded first.
func (u *upstream) rememberModel(c *provider.Call) {
	if u.SelfHosted && c.Estimate.AllOutput() > 0 {
		u.lastModel.Store(new(cmp.Or(u.Model, c.Model())))
	}
}

func oneTokenBody(model string) []byte {
	body, _ := json.Marshal(map[string]any{ // these types cannot fail
		"model": model, "messages": []map[string]string{{"role": "user", "content": "Hi"}}, "max_tokens": 1, "stream": false,
	})
	return body
}

var versioned = regexp.MustCompile(`/v\d\w*(/|$)`)

func (u *upstream) probeRequest(method, path string) *http.Request {
	if !versioned.MatchString(u.url.Path) {
		path = "/v1" + path
	}
	at := &url.URL{Path: path}
	req := &http.Request{Method: method, URL: u.resolve(at, at), Header: http.Header{}, Close: u.url.Scheme == "http"}
	if method == http.MethodPost {
		req.Header.Set("Content-Type", "application/json")
	}
	return req
}

// sendProbe sends one probe request. Any response passes, except a gateway's 504, or a 5xx to the request for a
// token: a server that fails every call must not look healthier than one that is full.
func (u *upstream) sendProbe(ctx context.Context, req *http.Request, body []byte) targets.Event {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	resp, err := new(delivery).send(ctx, u.transport, req, body)
	if err == nil {
		defer resp.Body.Close()
		if req.Method == http.MethodPost { // the headers can come before the token
			_, err = io.Copy(io.Discard, resp.Body)
		}
	}
	switch {
	case isTimeout(err):
		return targets.ProbeTimedOut
	case err != nil, resp.StatusCode == http.StatusGatewayTimeout, req.Method == http.MethodPost && resp.StatusCode >= http.StatusInternalServerError:
		return targets.ProbeFailed
	}
	return targets.ProbePassed
}
