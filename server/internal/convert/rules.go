package convert

import (
	"math"
	"strings"
	"time"
	"unicode"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/rpc/apilimit"
)

// The limits and defaults of request fields.
const (
	MaxCost       = 1 << 53
	MaxItems      = apilimit.Items
	maxName       = 64
	maxIdentity   = 128
	maxLabelBytes = 128
	maxRequestID  = 256
	MaxNodeParts  = 10_000
	maxPageToken  = 2048
	MinTTL        = time.Second
	MaxTTL        = 24 * time.Hour
	maxWait       = time.Minute
	minReport     = time.Millisecond
	maxReport     = time.Minute
	MaxDelay      = 366 * 24 * time.Hour
	minDeadline   = time.Millisecond
	maxAttempts   = 1000
	DefaultHeld   = 16
	defaultPage   = 100
	maxPerSecond  = 1_000_000
)

const namePunctuation = "._-"

// name validates a name, such as that of a pool, lane or bucket.
func (c Checker) name(field, v string) string {
	return c.chars(field, v, maxName, isNameRune, namePunctuation)
}

func (c Checker) tenant(field, v string) string { return c.id(field, v, admission.TenantID) }
func (c Checker) jobKey(field, v string) string { return c.id(field, v, admission.JobKeyID) }
func (c Checker) label(field, v string) string  { return c.id(field, v, admission.LabelID) }
func (c Checker) code(field, v string) string   { return c.id(field, v, admission.CodeID) }

// id validates a name by the latest feature level. The store refuses one that the cluster's level lacks.
func (c Checker) id(field, v string, kind admission.IDKind) string {
	return c.chars(field, v, kind.MaxBytes(), kind.Allows, kind.Symbols())
}

// asciiID validates an ASCII identifier, such as a node ID or the name of a
// setting.
func (c Checker) asciiID(field, v string) string {
	return c.chars(field, v, maxIdentity, func(r rune) bool { return isNameRune(r) || r == ':' || r == '/' }, "._:/-")
}

// optional applies rule to v, unless v is empty.
func (c Checker) optional(rule func(field, v string) string, field, v string) string {
	if v == "" {
		return ""
	}
	return rule(field, v)
}

func (c Checker) chars(field, v string, limit int, allowed func(rune) bool, punctuation string) string {
	if v == "" {
		c.Fail(field, "is required")
		return ""
	}
	if len(v) > limit {
		c.Fail(field, "has %d bytes, at most %d are allowed", len(v), limit)
		return ""
	}
	for _, r := range v {
		if !allowed(r) {
			letters := "letters"
			if admission.CodeID.Allows(r) && r > unicode.MaxASCII {
				letters = "ASCII letters"
			}
			// The character is escaped because it may be invisible.
			c.Fail(field, "%q contains %+q; use only %s, digits and %s", v, r, letters, punctuation)
			return ""
		}
	}
	return v
}

func isNameRune(r rune) bool {
	return (r >= 'a' && r <= 'z') || (r >= 'A' && r <= 'Z') || (r >= '0' && r <= '9') || strings.ContainsRune(namePunctuation, r)
}

// text validates free text of at most limit bytes. Decoding has already checked
// that it is UTF-8.
func (c Checker) text(field, v string, limit int) string {
	if len(v) > limit {
		c.Fail(field, "has %d bytes, at most %d are allowed", len(v), limit)
	}
	return v
}

// Between checks that v is from low to high, inclusive.
func (c Checker) Between(field string, v, low, high int64) int64 {
	if v < low || v > high {
		c.Fail(field, "is %d, must be from %d to %d", v, low, high)
	}
	return v
}

// orDefault checks that v is from 1 to high. If v is 0, it returns otherwise.
func (c Checker) orDefault(field string, v int32, high, otherwise int) int {
	if v == 0 {
		return otherwise
	}
	return int(c.Between(field, int64(v), 1, int64(high)))
}

// Count checks that a repeated field has 1 to high items, and reports whether it
// does.
func (c Checker) Count(field string, n, high int) bool {
	if n < 1 || n > high {
		c.Fail(field, "has %d items, must have 1 to %d", n, high)
		return false
	}
	return true
}

// cost checks an Acquire's cost, which defaults to 1. Only a dry run or an Explain may ask for 0.
func (c Checker) cost(field string, v *int64, dryRun bool) int64 {
	least := int64(1)
	if dryRun {
		least = 0
	}
	if v == nil {
		return 1
	}
	return c.Between(field, *v, least, MaxCost)
}

// duration checks that d is from low to high. If d is nil, it returns otherwise.
func (c Checker) duration(field string, d *durationpb.Duration, low, high, otherwise time.Duration) time.Duration {
	if d == nil {
		return otherwise
	}
	if err := d.CheckValid(); err != nil {
		c.Fail(field, "is not a valid duration (seconds %d, nanos %d), must be from %s to %s", d.GetSeconds(), d.GetNanos(), low, high)
		return otherwise
	}
	v := d.AsDuration()
	if v < low || v > high {
		c.Fail(field, "is %s, must be from %s to %s", v, low, high)
	}
	return v
}

// ttl validates a permit's time to live. It returns 0 if d is nil.
func (c Checker) ttl(field string, d *durationpb.Duration) time.Duration {
	return c.duration(field, d, MinTTL, MaxTTL, 0)
}

// maxHold validates the longest time that a permit may be held. It returns 0 if d
// is nil.
func (c Checker) maxHold(field string, d *durationpb.Duration) time.Duration {
	return c.duration(field, d, MinTTL, admission.MaxPeriod, 0)
}

// lastWall is the latest time passed to the engine; later ones are clamped to it.
// Its Unix nanoseconds, plus any wait, fit in an int64.
var lastWall = time.Date(2261, 1, 1, 0, 0, 0, 0, time.UTC)

// wall validates a timestamp from 1970 to 9999, and clamps it to lastWall.
func (c Checker) wall(field string, ts *timestamppb.Timestamp) admission.Wall {
	if ts.CheckValid() != nil || ts.GetSeconds() < 0 {
		c.Fail(field, "has seconds %d and nanos %d, must be a valid time from 1970 to 9999", ts.GetSeconds(), ts.GetNanos())
		return 0
	}
	at := ts.AsTime()
	if at.After(lastWall) {
		at = lastWall
	}
	return admission.Wall(at.UnixNano())
}

// issued validates the time at which a call was first sent. It returns 0 only if ts
// is nil.
func (c Checker) issued(field string, ts *timestamppb.Timestamp) admission.Wall {
	if ts == nil {
		return 0
	}
	return max(c.wall(field, ts), 1)
}

// token parses a required permit token.
func (c Checker) token(field, v string) admission.Token {
	if v == "" {
		c.Fail(field, "is required")
		return admission.Token{}
	}
	t, err := admission.ParseToken(v)
	if err != nil {
		c.Fail(field, "is not a valid permit token; pass the token exactly as it was returned")
	}
	return t
}

// revision validates an expected policy revision. It returns AnyRevision if v is
// nil.
func (c Checker) revision(field string, v *int64) int64 {
	if v == nil {
		return admission.AnyRevision
	}
	return c.Between(field, *v, 0, math.MaxInt64)
}
