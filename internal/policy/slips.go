package policy

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// This file has the error messages for mistakes that users bring from other rate limiters, such as "rate: 100/min".

var (
	// rateText matches 100/min, 100 per minute, 5/15m and nginx's 10r/s.
	rateText = regexp.MustCompile(`(?i)^(\d{1,15}) ?(?:r|req|requests)? ?(?:/|per) ?(\d{0,4}) ?(s|secs?|seconds?|m|mins?|minutes?|h|hrs?|hours?|d|days?)$`)
	rateKeys = []string{"rate", "rate_limit", "ratelimit", "rps", "rpm"}
	// bucketSynonyms maps other limiters' names to a bucket's fields.
	bucketSynonyms = map[string]string{"burst": "capacity", "limit": "capacity", "per": "period", "interval": "period"}
)

// rateFields returns the fields of a bucket with that rate, or "" if the text is not a rate.
func rateFields(text string) string {
	m := rateText.FindStringSubmatch(text)
	if m == nil {
		return ""
	}
	return fmt.Sprintf("capacity: %s, refill: %[1]s, period: %s%s", m[1], cmp.Or(m[2], "1"), strings.ToLower(m[3][:1]))
}

func isBucket(desc protoreflect.MessageDescriptor) bool { return desc.Fields().ByName("refill") != nil }

// rateFix returns a hint for a rate that was written as one field, such as "rps: 10", or "" if the field is not a
// rate. at is the path key of the enclosing message. In a bucket, rateFix also suppresses further errors about
// capacity, refill and period.
func (t *tree) rateFix(at string, desc protoreflect.MessageDescriptor, key, value string) string {
	fields := rateFields(value)
	if fields == "" && slices.Contains(rateKeys, key) {
		fields = cmp.Or(rateFields(value+"/"+strings.TrimPrefix(key, "rp")), "capacity: BURST, refill: COUNT, period: DURATION")
	}
	switch {
	case fields == "":
		return ""
	case !isBucket(desc):
		return "; for a rate, give the pool buckets: [{name: rate, scope: TENANT, " + fields + "}], or scope: POOL to share it"
	}
	for _, name := range []string{"capacity", "refill", "period"} {
		t.taint(at + separator + name)
	}
	return "; for a rate, write " + fields
}

// unknownKey is like Unknown for a key of a policy, but also recognizes the terms of other rate limiters.
func (t *tree) unknownKey(p path, key, value *yaml.Node, desc protoreflect.MessageDescriptor) (message, meant string) {
	if fix := t.rateFix(p.key, desc, key.Value, value.Value); fix != "" {
		return "unknown key " + Found(key) + fix, ""
	}
	meant = bucketSynonyms[key.Value]
	if meant != "" && isBucket(desc) {
		return fmt.Sprintf("unknown key %q, did you mean %q?", key.Value, meant), meant
	}
	return Unknown("key", key.Value, fieldNames(desc))
}

var (
	bucketField  = regexp.MustCompile(`^pools\[\d+]\.buckets\[\d+]\.(\w+)$`)
	missingFixes = map[string]string{
		"capacity": "add the most tokens that the bucket holds, such as capacity: 100",
		"refill":   "add the tokens gained in each period, such as refill: 100; or use window: DAY for a quota, or concurrent: true to limit calls at once",
		"period":   "add the time span of the rate, such as period: 1m",
	}
)

// missingFix returns the message for a required field of a bucket that the file omits, or "".
func (t *tree) missingFix(field, key string) string {
	if m := bucketField.FindStringSubmatch(field); m != nil && t.nodes[key] == nil && missingFixes[m[1]] != "" {
		return "missing: " + missingFixes[m[1]]
	}
	return ""
}
