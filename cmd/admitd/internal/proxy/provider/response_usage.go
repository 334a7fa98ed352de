package provider

import (
	"bytes"
	"slices"
	"strconv"
	"strings"

	"github.com/admitd/admit/cmd/admitd/internal/proxy/wildcard"
)

// This file reads the values of a usage object. Each count is usage (api.usage), the uses of a hosted tool, ignored
// (api.ignored), or a candidate for Report.Unread.

func isUsage(path []byte) bool {
	_, found := cutAny(path, "usage.", "usageMetadata.")
	return found
}

// isOtherUsage reports whether a path is in a second usage object, such as svg_usage.
func isOtherUsage(path []byte) bool {
	object, _, _ := bytes.Cut(path, []byte("."))
	return bytes.HasSuffix(object, []byte("_usage"))
}

func (r *response) usageValue(path, value []byte) {
	switch e := &r.event; string(path[bytes.IndexByte(path, '.')+1:]) {
	case "service_tier", "serviceTier", "speed":
		r.setTier(value)
	case "trafficType": // Vertex AI's
		r.setTier(bytes.TrimPrefix(bytes.TrimPrefix(value, []byte("ON_DEMAND_")), []byte("TRAFFIC_TYPE_")))
	case "iterations.type":
		e.step.kind = string(value)
	case "iterations.model":
		e.step.model = string(value)
	case "inference_geo":
		setString(&r.region, value)
	default:
		into := &e.update
		if field, ofStep := cutAny(path, "usage.iterations."); ofStep {
			into, path = &e.step.update, append([]byte("usage."), field...)
		}
		if !r.count(into, path, value) {
			r.noteUnknownCount(path, value)
		}
	}
}

// setTier records the service tier. If another field has already named a different non-standard tier, it keeps
// that one and records the conflict with noteUnread.
func (r *response) setTier(name []byte) {
	if TierOf(r.tier) == "" {
		setString(&r.tier, name)
	} else if other := TierOf(string(name)); other != "" && other != TierOf(r.tier) {
		r.noteUnread([]byte("a second tier"), name)
	}
}

// count stores a value if api.usage lists its path, and reports whether it stored one above 0.
func (r *response) count(into *update, path, value []byte) bool {
	field, isCount := known.usage[string(path)]
	if !isCount {
		return false
	}
	n := parseCount(value)
	into.counts[field], into.given[field] = max(into.counts[field], n), true // a gateway can send a field under two names
	r.event.reports = r.event.reports || n > 0
	return n > 0
}

func parseCount(value []byte) int64 {
	if n, err := strconv.ParseFloat(string(value), 64); err == nil && n >= 1 {
		return int64(min(n, maxCount))
	}
	return 0
}

// noteUnread records a field that the proxy cannot price, for Report.Unread, unless it is unset or known not to
// change the bill. Only the first such field is kept.
func (r *response) noteUnread(path, value []byte) {
	if r.unread == "" && isSet(value) && !isIgnored(path) && !wildcard.MatchAny(r.unbilled, string(path)) {
		r.unread = string(path)
	}
}

// isSet reports whether a value is not empty, 0 or false.
func isSet(value []byte) bool { return len(bytes.Trim(value, "0.")) > 0 && string(value) != "false" }

func isIgnored(path []byte) bool {
	return slices.ContainsFunc(known.ignored, func(row string) bool {
		prefix, open := strings.CutSuffix(row, "*")
		rest, found := cutAny(path, prefix)
		return found && (open || len(rest) == 0)
	})
}
