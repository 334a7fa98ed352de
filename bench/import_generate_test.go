package main

import (
	"hash/crc32"
	"math/rand/v2"
	"strings"

	commonv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// plenty is the limit for units below a day. No test uses it up, so neither a refill nor
// the end of a window changes a decision.
const plenty = 100_000

// shadowName is the name of every shadow limit, which is how a response reveals one.
const shadowName = "shadow"

// sentValues are few, so that requests meet the configured values and each other.
var sentValues = []string{"x", "xy", "xyz", "z", "q", ""}

// innerWildcards spells each pattern with a `*` inside as the prefix that matches the same
// sentValues. The pinned reference knows only a final `*`, and gets those prefixes.
var innerWildcards = strings.NewReplacer(`"x*z"`, `"xyz*"`, `"*q"`, `"q*"`, `"*y*"`, `"xy*"`)

// generator draws configurations and requests.
type generator struct{ *rand.Rand }

func (g generator) oneOf(all ...string) string { return all[g.IntN(len(all))] }

func (g generator) descriptors(depth int) (list []map[string]any) {
	taken := map[string]bool{}
	for range 7 - 2*depth {
		key, value := g.oneOf("a", "b"), g.oneOf("", "", "", "*", "x*", "xy*", "x*z", "*q", "*y*", "x", "xy", "z")
		id := key + innerWildcards.Replace(`"`+value+`"`)
		if taken[id] {
			continue
		}
		taken[id] = true
		shadow := g.IntN(8) == 0
		d := map[string]any{
			"key": key, "value": value, "shadow_mode": shadow, "share_threshold": strings.Contains(value, "*") && g.IntN(2) == 0,
		}
		if g.IntN(4) > 0 {
			d["rate_limit"] = g.limit(shadow)
		}
		if depth < 2 && g.IntN(2) == 0 {
			d["descriptors"] = g.descriptors(depth + 1)
		}
		list = append(list, d)
	}
	return list
}

// limit draws from fewer than the 32 distinct limits that a domain can have.
func (g generator) limit(shadow bool) map[string]any {
	l := map[string]any{"unit": g.oneOf("day", "week", "month", "year"), "requests_per_unit": 1 + 3*g.IntN(3)}
	switch g.IntN(12) {
	case 0:
		l = map[string]any{"unlimited": true}
	case 1:
		l["requests_per_unit"] = 0
	case 2:
		l["unit"], l["requests_per_unit"] = g.oneOf("second", "minute", "hour"), plenty
	}
	name := g.oneOf("", "general", "general", "special")
	if shadow {
		name = shadowName
	}
	l["name"] = name
	if other := g.oneOf("general", "special", shadowName); other != name && g.IntN(3) == 0 {
		l["replaces"] = []map[string]string{{"name": other}}
	}
	return l
}

func (g generator) request(domain string) *rlsv3.RateLimitRequest {
	req := &rlsv3.RateLimitRequest{Domain: domain, HitsAddend: []uint32{0, 0, 0, 0, 1, 2}[g.IntN(6)]}
	for range 1 + g.IntN(3) {
		req.Descriptors = append(req.Descriptors, g.descriptor())
	}
	return req
}

func (g generator) descriptor() *commonv3.RateLimitDescriptor {
	d := &commonv3.RateLimitDescriptor{}
	for range 1 + g.IntN(2) + g.IntN(2)*g.IntN(2) {
		d.Entries = append(d.Entries, &commonv3.RateLimitDescriptor_Entry{Key: g.oneOf("a", "b"), Value: g.oneOf(sentValues...)})
	}
	if g.IntN(3) == 0 {
		d.HitsAddend = wrapperspb.UInt64([]uint64{0, 0, 1, 2, 3, 20}[g.IntN(6)])
	}
	if g.IntN(10) == 0 {
		// The services count differently if the limit of the same entries changes, so such
		// entries have their own values and always bring the same limit.
		d.Entries = d.Entries[:1]
		d.Entries[0].Value += "-own"
		n := crc32.ChecksumIEEE([]byte(d.Entries[0].Key + d.Entries[0].Value))
		d.Limit = &commonv3.RateLimitDescriptor_RateLimitOverride{
			RequestsPerUnit: n % 5, Unit: []typev3.RateLimitUnit{typev3.RateLimitUnit_DAY, typev3.RateLimitUnit_MONTH, typev3.RateLimitUnit_YEAR}[n%3],
		}
		if g.IntN(4) == 0 {
			d.Limit.UnitMultiplier = wrapperspb.UInt32(2)
		}
	}
	return d
}
