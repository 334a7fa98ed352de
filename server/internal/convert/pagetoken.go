package convert

import (
	"encoding/base64"
	"encoding/binary"
	"hash/fnv"
	"strconv"
	"strings"

	"github.com/admitd/admit/admission"
)

// A page token has three parts: a byte for the kind of list, a checksum, and the key after which the list
// continues. The checksum covers the kind, the request's filter (for tenants, only the pool) and that key. It
// catches a page token that is damaged or used with another filter. It is not a security measure.

const (
	entryKind     = 'e'
	deadKind      = 'd'
	RedriveKind   = 'r'
	PurgeKind     = 'p'
	tenantKind    = 't'
	permitKind    = 'l'
	groupKind     = 'g'
	progressKind  = 'G'
	usageKind     = 'u'
	finishedKind  = 'f'
	pausedKeyKind = 'k'
	cancelKind    = 'c'
	runNowKind    = 'n'
	sumBytes      = 8

	invalidPage = "is invalid; pass the previous next_page_token and keep the same filters"
)

// entryKey is a job's sort key in ListEntries. The zero key sorts first.
type entryKey struct {
	Due admission.Wall
	Seq uint64
	// Began is the log index of the listing's first page. It keeps a caller from continuing an older listing, which
	// would lack the jobs that were added since.
	Began uint64
}

func entryToken(f admission.ListFilter, k entryKey) string {
	key := binary.BigEndian.AppendUint64(nil, uint64(k.Due))
	key = binary.BigEndian.AppendUint64(key, k.Seq)
	key = binary.BigEndian.AppendUint64(key, k.Began)
	return sealPage(entryKind, entryScope(f), key)
}

func (c Checker) entryPage(field, token string, f admission.ListFilter) entryKey {
	if token == "" {
		return entryKey{}
	}
	key, ok := openPage(entryKind, entryScope(f), token)
	if !ok || len(key) != 24 {
		c.Fail(field, invalidPage)
		return entryKey{}
	}
	return entryKey{
		Due:   admission.Wall(binary.BigEndian.Uint64(key)),
		Seq:   binary.BigEndian.Uint64(key[8:]),
		Began: binary.BigEndian.Uint64(key[16:]),
	}
}

func deadToken(pool string, f admission.DeadFilter, at admission.DeadPlace) string {
	key := binary.BigEndian.AppendUint64(nil, at.Tenant)
	key = binary.BigEndian.AppendUint64(key, at.Letter)
	return sealPage(deadKind, deadScope(pool, f), append(key, at.Key...))
}

func (c Checker) deadPage(field, token, pool string, f admission.DeadFilter) admission.DeadPlace {
	if token == "" {
		return admission.DeadPlace{}
	}
	key, ok := openPage(deadKind, deadScope(pool, f), token)
	if !ok || len(key) < 16 {
		c.Fail(field, invalidPage)
		return admission.DeadPlace{}
	}
	return admission.DeadPlace{
		Tenant: binary.BigEndian.Uint64(key),
		Letter: binary.BigEndian.Uint64(key[8:]),
		Key:    string(key[16:]),
	}
}

// CursorToken returns the page token at which a redrive or purge continues, or
// "" if it is complete.
func CursorToken(kind byte, pool string, f admission.DeadFilter, at admission.DeadCursor) string {
	if at == (admission.DeadCursor{}) {
		return ""
	}
	key := binary.BigEndian.AppendUint64(nil, at.After)
	key = binary.BigEndian.AppendUint64(key, at.Until)
	key = binary.BigEndian.AppendUint64(key, uint64(at.Due))
	return sealPage(kind, deadScope(pool, f), key)
}

func (c Checker) cursor(kind byte, field, token, pool string, f admission.DeadFilter) admission.DeadCursor {
	if token == "" {
		return admission.DeadCursor{}
	}
	key, ok := openPage(kind, deadScope(pool, f), token)
	if !ok || len(key) != 24 {
		c.Fail(field, invalidPage)
		return admission.DeadCursor{}
	}
	return admission.DeadCursor{
		After: binary.BigEndian.Uint64(key),
		Until: binary.BigEndian.Uint64(key[8:]),
		Due:   admission.Wall(binary.BigEndian.Uint64(key[16:])),
	}
}

func tenantToken(pool, id string) string { return sealPage(tenantKind, []byte(pool), []byte(id)) }

// tenantPage decodes a page token to the tenant ID after which the list continues.
func (c Checker) tenantPage(field, token, pool string) string {
	if token == "" {
		return ""
	}
	id, ok := openPage(tenantKind, []byte(pool), token)
	if !ok {
		c.Fail(field, invalidPage)
	}
	return string(id)
}

func permitToken(f admission.PermitFilter, at admission.PermitPlace) string {
	key := binary.BigEndian.AppendUint64(nil, at.Index)
	return sealPage(permitKind, permitScope(f), binary.BigEndian.AppendUint32(key, at.Position))
}

func (c Checker) permitPage(field, token string, f admission.PermitFilter) admission.PermitPlace {
	if token == "" {
		return admission.PermitPlace{}
	}
	key, ok := openPage(permitKind, permitScope(f), token)
	if !ok || len(key) != 12 {
		c.Fail(field, invalidPage)
		return admission.PermitPlace{}
	}
	return admission.PermitPlace{Index: binary.BigEndian.Uint64(key), Position: binary.BigEndian.Uint32(key[8:])}
}

func groupToken(f admission.GroupFilter, at admission.GroupPlace) string {
	return sealPage(groupKind, groupScope(f), append(binary.BigEndian.AppendUint64(nil, at.Tenant), at.Group...))
}

func (c Checker) groupPage(field, token string, f admission.GroupFilter) admission.GroupPlace {
	if token == "" {
		return admission.GroupPlace{}
	}
	key, ok := openPage(groupKind, groupScope(f), token)
	if !ok || len(key) < 8 {
		c.Fail(field, invalidPage)
		return admission.GroupPlace{}
	}
	return admission.GroupPlace{Tenant: binary.BigEndian.Uint64(key), Group: string(key[8:])}
}

func groupScope(f admission.GroupFilter) []byte {
	return strconv.AppendBool([]byte(f.Pool+"\x00"+f.Tenant+"\x00"), f.SkipEmpty)
}

func permitScope(f admission.PermitFilter) []byte { return []byte(f.Pool + "\x00" + f.Tenant) }

func entryScope(f admission.ListFilter) []byte {
	scope := []byte(f.Pool + "\x00" + f.Tenant + "\x00" + f.Lane + "\x00")
	scope = binary.BigEndian.AppendUint64(scope, uint64(f.DueBefore))
	if f.OnlyQueued || f.OnlyClaimed { // only if set, so that older page tokens stay valid
		scope = strconv.AppendBool(append(scope, 0), f.OnlyClaimed)
	}
	if f.Retrying {
		scope = append(scope, 1)
	}
	if f.Group != "" {
		scope = append(scope, "\x02"+f.Group+"\x00"...)
	}
	if f.FailureCode != "" {
		scope = append(scope, "\x03"+f.FailureCode+"\x00"...)
	}
	return appendExact(append(scope, f.KeyPrefix...), f.ExactKey)
}

func deadScope(pool string, f admission.DeadFilter) []byte {
	scope := []byte(pool + "\x00" + f.Tenant + "\x00" + f.Lane + "\x00" + f.KeyPrefix + "\x00")
	scope = append(append(scope, byte(f.Outcome)), f.FailureCode...)
	if f.Group != "" { // only if set, so that older page tokens stay valid
		scope = append(scope, "\x02"+f.Group...)
	}
	return appendExact(scope, f.ExactKey)
}

func appendExact(scope []byte, exact bool) []byte {
	if exact {
		return append(scope, 0)
	}
	return scope
}

func sealPage(kind byte, scope, key []byte) string {
	token := append([]byte{kind}, pageSum(kind, scope, key)...)
	return base64.RawURLEncoding.EncodeToString(append(token, key...))
}

func openPage(kind byte, scope []byte, token string) (key []byte, ok bool) {
	if len(token) > maxPageToken || strings.ContainsAny(token, "\r\n") { // a decoder would skip line breaks
		return nil, false
	}
	b, err := base64.RawURLEncoding.Strict().DecodeString(token)
	if err != nil || len(b) < 1+sumBytes || b[0] != kind {
		return nil, false
	}
	key = b[1+sumBytes:]
	return key, string(b[1:1+sumBytes]) == string(pageSum(kind, scope, key))
}

func pageSum(kind byte, scope, key []byte) []byte {
	h := fnv.New64a()
	h.Write([]byte{kind})
	h.Write(scope)
	h.Write(key)
	return h.Sum(nil)
}
