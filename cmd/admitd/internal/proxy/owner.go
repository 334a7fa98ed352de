package proxy

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/admitd/admit/cmd/admitd/internal/proxy/provider"
)

// This file binds stored responses, conversations and interactions to the tenant that created them. Tenants share the
// provider's account, so the provider would serve an object to any tenant that knows its ID.
//
// A caller sees each ID with a tag: resp_123 becomes resp_123_Zm9vYmFy. The tag is a keyed hash of the tenant and the
// ID. The proxy checks and removes it before anything else reads the request, so all other code sees the provider's IDs.

// tagLength is the length of a tag with its underscore. OpenAI's IDs have up to 55 characters, and clients allow 64.
// That leaves 48 bits, and each guess takes a request.
const tagLength = 9

func tagOf(secret []byte, tenant, id string) string {
	mac := hmac.New(sha256.New, secret)
	fmt.Fprintf(mac, "%d:%s%s", len(tenant), tenant, id)
	return "_" + base64.RawURLEncoding.EncodeToString(mac.Sum(nil))[:tagLength-1]
}

// sharesAccount reports whether all callers of a model API reach it with the same credentials, or none.
func (r *route) sharesAccount() bool { return !r.generic() && (r.SuppliesKey() || !r.PassCredentials) }

// checkOwner refuses a request that names another tenant's object. Otherwise it removes the tags from c.url and req.
func (h *handler) checkOwner(c *call, req *provider.Request) *refusal {
	if (h.cfg.TenantHeader == "" && !h.cfg.Authenticates()) || !slices.ContainsFunc(c.group, (*route).sharesAccount) {
		return nil
	}
	path, owned := provider.OwnedPathOf(c.group.basePath(), c.url.Path)
	if !owned {
		return nil
	}
	c.tagsIDs = path.ReturnsOwned(req.Method)
	var refused *refusal
	untag := func(field, tagged string) string {
		id, ok := c.untag(tagged)
		if !ok && refused == nil {
			refused = c.notOwned(field, tagged)
		}
		return id
	}
	req.Path = path.ReplaceIDs(func(id string) string { return untag("the ID", id) })
	if req.Path != c.url.Path {
		c.url = &url.URL{Path: req.Path}
	}
	err := req.ReplaceIDs(c.in.URL.RawQuery, untag)
	if refused == nil && err != nil {
		return refuse(http.StatusBadRequest, "INVALID_BODY", "%v", err)
	}
	if len(req.Body) > 0 { // under another type, the target could read the same bytes as a form with other fields
		c.in.Header.Set("Content-Type", "application/json")
	}
	return refused
}

// basePath returns the path of a target whose URL is itself an endpoint for owned objects, such as /v1/responses, or "".
func (g routeGroup) basePath() string {
	for _, r := range g {
		for _, u := range r.upstreams {
			if provider.EndsInOwnedKind(u.url.Path) {
				return u.url.Path
			}
		}
	}
	return ""
}

// untag returns the provider's ID, if the tag is that of the call's tenant. The tag may be from any route of the
// group, because a conversation can change its model.
func (c *call) untag(tagged string) (id string, ok bool) {
	id = tagged[:max(len(tagged)-tagLength, 0)]
	return id, slices.ContainsFunc(c.group, func(r *route) bool {
		secret := *r.pool.secret.Load()
		return len(secret) > 0 && hmac.Equal([]byte(tagged[len(id):]), []byte(tagOf(secret, c.caller.tenant, id)))
	})
}

// notOwned returns the refusal for an ID whose tag is wrong, or cannot be checked.
func (c *call) notOwned(field, id string) *refusal {
	if slices.ContainsFunc(c.group, func(r *route) bool { return len(*r.pool.secret.Load()) == 0 }) {
		return refuse(http.StatusServiceUnavailable, "UNAVAILABLE",
			"the proxy cannot check who owns %s %.128q until it has reached the cluster", field, id).retrySoon()
	}
	return refuse(http.StatusNotFound, "NOT_FOUND", "%s %.128q was not found; use an ID that this proxy returned to your tenant", field, id)
}

// tagResponse adds the tenant's tag to the IDs in a response. Without a secret they stay as they are, and no tenant
// can use them.
func (c *call) tagResponse(resp *http.Response) error {
	secret, encoding := *c.route.pool.secret.Load(), resp.Header.Get("Content-Encoding")
	if len(secret) > 0 && resp.StatusCode < http.StatusBadRequest && (encoding == "" || strings.EqualFold(encoding, "identity")) {
		provider.TagIDs(resp, func(id string) string { return tagOf(secret, c.caller.tenant, id) })
	}
	return nil
}
