// Package objectid makes the tags that bind a provider's stored objects to a tenant, for the proxy and admitctl.
//
// A tenant sees each ID with a tag: resp_123 becomes resp_123_Zm9vYmFy. The tag is a keyed hash of the tenant and the
// ID. Clients store these IDs, so the format must never change.
package objectid

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"regexp"
	"strings"
)

// tagLength is the length of a tag with its underscore. OpenAI's IDs have up to 55 characters, and clients allow 64.
// That leaves 48 bits, and each guess takes a request.
const tagLength = 9

const hashBytes = 6

func hash(secret []byte, tenant, id string) []byte {
	mac := hmac.New(sha256.New, secret)
	fmt.Fprintf(mac, "%d:%s%s", len(tenant), tenant, id)
	return mac.Sum(nil)[:hashBytes]
}

// Tagged returns a provider's ID with the tenant's tag. secret is the pool's.
func Tagged(secret []byte, tenant, id string) string {
	return id + "_" + base64.RawURLEncoding.EncodeToString(hash(secret, tenant, id))
}

// New returns a random ID for the provider to use, which ends in its own tag. It is for an object whose ID reaches the
// tenant without passing the proxy. The tag is in hex, because Gemini allows only 40 lower-case letters and digits.
func New(secret []byte, tenant string) string {
	id := strings.ToLower(rand.Text()[:26])
	return id + hex.EncodeToString(hash(secret, tenant, id))
}

// Untag returns the provider's ID, and whether Tagged or New made the argument for this tenant.
func Untag(secret []byte, tenant, tagged string) (id string, ok bool) {
	id = tagged[:max(len(tagged)-tagLength, 0)]
	if hmac.Equal([]byte(tagged), []byte(Tagged(secret, tenant, id))) {
		return id, true
	}
	end := max(len(tagged)-hex.EncodedLen(hashBytes), 0)
	return tagged, hmac.Equal([]byte(tagged[end:]), hex.AppendEncode(nil, hash(secret, tenant, tagged[:end])))
}

// resourceName is strict, so that a name cannot hold a second ID.
var resourceName = regexp.MustCompile(`^((?:https://[\w.-]+/)?(?:download/)?(?:v\d\w*/)?(?:projects/[\w.:-]+/locations/[\w-]+/)?` +
	`(?:files|batches|batchPredictionJobs|cachedContents)/)([\w-]+)(:download\?alt=media)?$`)

// Split finds the ID in one of Google's resource names or URIs, such as files/abc. Any other text is an ID as a whole.
// A tag covers only the ID, which is all that a path's segment has.
func Split(name string) (before, id, after string) {
	if m := resourceName.FindStringSubmatch(name); m != nil {
		return m[1], m[2], m[3]
	}
	return "", name, ""
}
