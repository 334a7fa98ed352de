// Package objectid makes the tags that bind a provider's stored objects to a tenant, for the proxy and admitctl.
//
// A tenant sees each ID with a tag: resp_123 becomes resp_123_Zm9vYmFy. The tag is a keyed hash of the tenant and the
// ID. Clients store these IDs, so the format must never change.
package objectid

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"regexp"
)

// TagLength is the length of a tag with its underscore. OpenAI's IDs have up to 55 characters, and clients allow 64.
// That leaves 48 bits, and each guess takes a request.
const TagLength = 9

// Tagged returns a provider's ID with the tenant's tag. secret is the pool's.
func Tagged(secret []byte, tenant, id string) string {
	mac := hmac.New(sha256.New, secret)
	fmt.Fprintf(mac, "%d:%s%s", len(tenant), tenant, id)
	return id + "_" + base64.RawURLEncoding.EncodeToString(mac.Sum(nil))[:TagLength-1]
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
