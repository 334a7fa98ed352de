package proxy

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"strings"
	"unicode/utf8"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/internal/proxy/provider"
)

// maxKeyBytes is the longest value of a key that admit accepts.
const maxKeyBytes = 256

// keysOf returns a request's values for KEY buckets and the ledger, or nil.
func (x *exchange) keysOf(req *provider.Request, p *pool) (*client.Keys, *refusal) {
	r, h, keys := x.route, x.in.Header, client.Keys{}
	p.ledger.addKeys(keys, r, &x.call, req)
	for _, k := range r.Keys {
		if n := len(h.Values(k.Header)); n > 1 {
			return nil, repeatedHeader(k.Header, n)
		}
		value := h.Get(k.Header)
		if value == "" && k.Field != "" {
			value = req.Field(k.Field)
		}
		if value != "" {
			keys[k.Name] = short(value)
		} else if k.Required {
			return nil, refuse(http.StatusBadRequest, "INVALID_FIELD", "%s must name the %s", k.describe(), k.Name)
		}
	}
	if len(keys) == 0 {
		return nil, nil
	}
	return &keys, nil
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

// short returns a copy of a caller's text, or its hash if it is too long for a key or not UTF-8.
func short(text string) string {
	if len(text) > maxKeyBytes || !utf8.ValidString(text) {
		return fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(text)))
	}
	return strings.Clone(text)
}
