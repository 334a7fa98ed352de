package proxy

import (
	"errors"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/admitd/admit/cmd/admitd/internal/proxy/provider"
	"github.com/admitd/admit/internal/objectid"
)

// This file binds stored objects, such as responses, threads, files and batches, to the tenant that created them. Tenants
// share the provider's account, so the provider would serve an object to any tenant that knows its ID.
//
// A caller sees each ID with a tag (see objectid). The proxy checks and removes it before anything else reads the
// request, so all other code sees the provider's IDs.

// sharesAccount reports whether all callers of a model API reach it with the same credentials, or none.
func (r *route) sharesAccount() bool { return !r.generic() && (r.SuppliesKey() || !r.PassCredentials) }

// checkOwner refuses a request that names another tenant's object. Otherwise it removes the tags from c.url and req.
func (h *handler) checkOwner(c *call, req *provider.Request) *refusal {
	if (h.cfg.TenantHeader == "" && !h.cfg.Authenticates()) || !slices.ContainsFunc(c.group, (*route).sharesAccount) {
		return nil
	}
	path := provider.OwnedPathOf(c.group.basePath(), c.url.Path)
	if path.ReturnsOwned(req.Method, c.in.URL.RawQuery) {
		c.tagsIDs = &path
	}
	var refused *refusal
	req.Path = path.ReplaceIDs(func(tagged string) string {
		id, ok := c.untag(tagged)
		if !ok {
			refused = c.notOwned(&provider.NotOwnedError{Field: "the ID", ID: tagged})
		}
		return id
	})
	if req.Path != c.url.Path {
		c.url = &url.URL{Path: req.Path}
	}
	if refused != nil || c.continuesUpload() {
		return refused
	}
	if path.ListsFiles() {
		c.untagCursors()
	}
	err := req.UntagIDs(path, c.in.URL.RawQuery, c.untag)
	if foreign, ok := errors.AsType[*provider.NotOwnedError](err); ok {
		return c.notOwned(foreign)
	} else if err != nil {
		return refuse(http.StatusBadRequest, "INVALID_BODY", "%v", err)
	}
	if secret := *c.route.pool.secret.Load(); c.uploadCommand() == "start" && strings.HasSuffix(req.Path, "/files") && len(secret) > 0 {
		req.NameFile(objectid.New(secret, c.caller.tenant)) // the SDK sends the file straight to Google, and gets its ID from there
	}
	if req.ContentType != "" {
		c.in.Header.Set("Content-Type", req.ContentType)
	}
	return nil
}

var uploadPath = regexp.MustCompile(`/upload/v\w+/(files|fileSearchStores/[\w-]+:uploadToFileSearchStore)$`)

// uploadCommand returns the step of a resumable upload to Gemini, or "".
func (c *call) uploadCommand() string {
	if !uploadPath.MatchString(c.url.Path) {
		return ""
	}
	return c.in.Header.Get("X-Goog-Upload-Command")
}

// continuesUpload reports whether the body is a piece of a file.
func (c *call) continuesUpload() bool {
	return strings.HasPrefix(c.uploadCommand(), "upload") && c.in.URL.Query().Get("upload_id") != ""
}

// untagCursors removes the tags from the IDs that select a page of a list.
func (c *call) untagCursors() {
	query := c.in.URL.Query()
	for _, name := range []string{"after", "before"} {
		if id, ok := c.untag(query.Get(name)); ok {
			query.Set(name, id)
			c.in.URL.RawQuery = query.Encode()
		}
	}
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
	for _, r := range c.group {
		if secret := *r.pool.secret.Load(); len(secret) > 0 && !ok {
			id, ok = objectid.Untag(secret, c.caller.tenant, tagged)
		}
	}
	return id, ok
}

// notOwned returns the refusal for an ID whose tag is wrong, or cannot be checked.
func (c *call) notOwned(id *provider.NotOwnedError) *refusal {
	if slices.ContainsFunc(c.group, func(r *route) bool { return len(*r.pool.secret.Load()) == 0 }) {
		return refuse(http.StatusServiceUnavailable, "UNAVAILABLE",
			"the proxy cannot check who owns %v until it has reached the cluster", id).retrySoon()
	}
	return refuse(http.StatusNotFound, "NOT_FOUND", "%v was not found; use an ID that this proxy returned to your tenant", id)
}

// tagResponse adds the tenant's tag to the IDs in a response. Without a secret they stay as they are, and no tenant
// can use them.
func (c *call) tagResponse(resp *http.Response) error {
	secret, encoding := *c.route.pool.secret.Load(), resp.Header.Get("Content-Encoding")
	if len(secret) > 0 && resp.StatusCode < http.StatusBadRequest && (encoding == "" || strings.EqualFold(encoding, "identity")) {
		c.tagsIDs.TagIDs(c.in.Method, resp, func(id string) string { return objectid.Tagged(secret, c.caller.tenant, id) })
	}
	return nil
}
