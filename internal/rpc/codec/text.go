package codec

import (
	"slices"
	"unicode/utf8"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
	admitv1alpha1 "github.com/admitd/admit/proto/admit/v1alpha1"
)

// Generated decoders let text pass that is not UTF-8. So a server uses them only for the
// requests whose every text is looked at here.

// decodeRequest decodes one of those. It returns false for others, and for what is not in order.
func decodeRequest(v any, decode func(frequent) error) bool {
	switch m := v.(type) {
	case *admitv1.AcquireRequest:
		return decode(m) == nil && !badAcquire(m)
	case *admitv1.ReleaseRequest:
		return decode(m) == nil && !badRelease(m)
	case *admitv1.BatchAcquireRequest:
		return decode(m) == nil && !slices.ContainsFunc(m.GetRequests(), badAcquire)
	case *admitv1.BatchReleaseRequest:
		return decode(m) == nil && !slices.ContainsFunc(m.GetRequests(), badRelease)
	case *admitv1alpha1.SessionRequest:
		return decode(m) == nil && !slices.ContainsFunc(m.GetCalls(), badCall)
	}
	return false
}

func badAcquire(m *admitv1.AcquireRequest) bool {
	return m != nil && badText(m.Pool, m.Tenant, m.Category, m.LockKey, m.DedupeKey, m.RequestId, m.WorkerId)
}

func badRelease(m *admitv1.ReleaseRequest) bool { return m != nil && badText(m.Token, m.Bucket) }

func badCall(m *admitv1alpha1.SessionCall) bool {
	return badAcquire(m.GetAcquire()) || badRelease(m.GetRelease()) || badText(m.GetRenew().GetTokens()...) ||
		badText(m.GetTraceparent())
}

func badText(texts ...string) bool {
	return slices.ContainsFunc(texts, func(s string) bool { return !utf8.ValidString(s) })
}
