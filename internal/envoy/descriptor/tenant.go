package descriptor

import (
	"crypto/sha256"
	"encoding/hex"
	"strings"

	"github.com/admitd/admit/admission"
)

const (
	// maxID is the length in bytes above which an ID is hashed.
	maxID = 128
	// hashed prefixes the hash that replaces a value not allowed in an ID. A value that already
	// has this prefix is hashed too, so that no caller can forge another's ID.
	hashed = "sha256:"
)

// tenant returns the ID of the tenant that a descriptor is charged to: the rule's Tenant template filled in,
// or else the result of id. Descriptors that differ in a value used there get different IDs.
func (r *Rule) tenant(d []Entry) string {
	allowed := basicRune
	if r.KeepTenantNames {
		allowed = admission.CodeID.Allows // not TenantID, which would move callers from their hashes to new, full buckets
	}
	template := r.Tenant
	if template == "" {
		return r.id(d, allowed)
	}
	several := strings.Count(template, "{") > 1
	head, rest, any := strings.Cut(template, "{")
	var id strings.Builder
	id.WriteString(head)
	for any {
		var key, text string
		key, rest, _ = strings.Cut(rest, "}")
		text, rest, any = strings.Cut(rest, "{")
		id.WriteString(inID(valueOf(d, key), several, allowed))
		id.WriteString(text)
	}
	return shortened(head, id.String())
}

// id builds a tenant ID or bucket key of the form RULE/VALUE/..., from the descriptor's values for the patterns
// that count each value separately (see pattern.distinguishes).
func (r *Rule) id(d []Entry, allowed func(rune) bool) string {
	var values []string
	for i, p := range r.patterns {
		switch {
		case !p.distinguishes():
		case len(r.Entries) > 0:
			values = append(values, d[i].Value)
		default:
			values = append(values, valueOf(d, p.key))
		}
	}
	id := r.Name
	for _, v := range values {
		id += "/" + inID(v, len(values) > 1, allowed)
	}
	return shortened(r.Name+"/", id)
}

// shortened hashes an id that is too long, and keeps its head readable.
func shortened(head, id string) string {
	if len(id) <= maxID {
		return id
	}
	return head[:min(len(head), maxID-len(digest("")))] + digest(id)
}

func valueOf(d []Entry, key string) string {
	for _, e := range d {
		if e.Key == key {
			return e.Value
		}
	}
	return ""
}

// inID returns v, or its hash if v is unsafe in an ID. several means that the ID joins several values.
func inID(v string, several bool, allowed func(rune) bool) string {
	foreign := func(c rune) bool { return !allowed(c) }
	if v == "" || strings.HasPrefix(v, hashed) || (several && strings.Contains(v, "/")) || strings.ContainsFunc(v, foreign) {
		return digest(v)
	}
	return v
}

// basicRune reports whether a character is left unhashed in a key, or in a tenant without KeepTenantNames.
// This is stricter than admission.TenantID and must stay so: a change would move callers to new, full buckets.
func basicRune(c rune) bool {
	letter := ('a' <= c && c <= 'z') || ('A' <= c && c <= 'Z') || ('0' <= c && c <= '9')
	return letter || strings.ContainsRune("._:/-", c)
}

func digest(v string) string {
	sum := sha256.Sum256([]byte(v))
	return hashed + hex.EncodeToString(sum[:16])
}
