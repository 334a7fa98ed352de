package proxy

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/cmd/admitd/internal/proxy/provider"
)

// maxKeyBytes is the longest value of a key that admit accepts.
const maxKeyBytes = 256

// keysOf returns a request's values for KEY buckets and the ledger, or nil.
func (c *call) keysOf(req *provider.Request, p *pool) (*client.Keys, *refusal) {
	r, h, keys := c.route, c.in.Header, client.Keys{}
	if !r.generic() && c.api.Generates() {
		c.addLedgerKeys(keys, req, p)
	}
	for _, k := range r.Keys {
		if k.Caller {
			keys[k.Name] = c.caller.id()
			continue
		}
		if n := len(h.Values(k.Header)); n > 1 {
			return nil, repeatedHeader(k.Header, n)
		}
		value := h.Get(k.Header)
		if value == "" && k.Field != "" {
			value = req.Field(k.Field)
		}
		if value != "" {
			keys[k.Name] = keyValue(value)
		} else if k.Required {
			return nil, refuse(http.StatusBadRequest, "INVALID_FIELD", "%s must name the %s", k.describe(), k.Name)
		}
	}
	if len(keys) == 0 {
		return nil, nil
	}
	return &keys, nil
}

// checkBudgetKeys refuses a call that would spend outside a KEY budget, because it lacks the budget's key.
func (c *call) checkBudgetKeys(l *limits) *refusal {
	for name, b := range l.meters.Budgets {
		key := b.GetKey()
		if key == "" || c.keys.Map()[key] != "" {
			continue
		}
		if i := slices.IndexFunc(c.route.Keys, func(k KeySource) bool { return k.Name == key }); i >= 0 {
			return refuse(http.StatusBadRequest, "INVALID_FIELD", "%s must name the %s, for the budget %s", c.route.Keys[i].describe(), key, name)
		}
		return refuse(http.StatusBadRequest, "INVALID_FIELD", "the budget %s needs each call's %s; add it to the route's keys", name, key)
	}
	return nil
}

// addLedgerKeys adds the call's model and user if the ledger records them, unless the route has its own source for that key.
func (c *call) addLedgerKeys(keys client.Keys, req *provider.Request, p *pool) {
	set := func(key, value string) {
		if value != "" && !c.route.fills(key) {
			keys[key] = keyValue(value)
		}
	}
	if p.records("model") {
		set("model", c.api.Model())
	}
	if p.records("user") {
		set("user", cmp.Or(req.Field("user"), req.Field("safety_identifier"), req.Field("metadata.user_id")))
	}
}

// records reports whether key is one that the proxy fills automatically (model or user), and the pool's ledger groups
// by it.
func (p *pool) records(key string) bool {
	return (key == "model" || key == "user") && slices.Contains(p.ledger.GetBy(), key)
}

func (k KeySource) describe() string {
	var places []string
	if k.Header != "" {
		places = append(places, "the header "+k.Header)
	}
	if k.Field != "" {
		places = append(places, "the body's field "+k.Field)
	}
	return strings.Join(places, " or ")
}

// keyValue returns a copy of a caller's text, or its hash if it is too long for a key or not UTF-8.
func keyValue(text string) string {
	if len(text) > maxKeyBytes || !utf8.ValidString(text) {
		return fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(text)))
	}
	return strings.Clone(text)
}
