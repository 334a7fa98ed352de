package convert

import (
	"cmp"
	"encoding/binary"
	"net/url"
	"strings"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/admitd/admit/admission"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// FinishedListing is a checked ListFinishedRequest.
type FinishedListing struct {
	Pool   string
	Filter admission.FinishedFilter
	Size   int
}

func (l *FinishedListing) scope() []byte {
	scope := l.Pool + "\x00" + l.Filter.Tenant + "\x00" + l.Filter.Key
	if l.Filter.KeyPrefix != "" { // only if set, so that older page tokens stay valid
		scope += "\x00" + l.Filter.KeyPrefix
	}
	return []byte(scope)
}

// ReadListFinished checks the request.
func ReadListFinished(in *admitv1.ListFinishedRequest) (FinishedListing, error) {
	c := NewChecker()
	l := FinishedListing{
		Pool:   c.name("pool", in.GetPool()),
		Filter: admission.FinishedFilter{Tenant: c.optional(c.tenant, "tenant", in.GetTenant()), Key: c.optional(c.jobKey, "key", in.GetKey())},
		Size:   c.orDefault("page_size", in.GetPageSize(), MaxItems, defaultPage),
	}
	l.Filter.KeyPrefix = c.optional(c.jobKey, "key_prefix", in.GetKeyPrefix())
	if key, ok := openPage(finishedKind, l.scope(), in.GetPageToken()); ok && len(key) == 8 {
		l.Filter.Before = binary.BigEndian.Uint64(key)
	} else if in.GetPageToken() != "" {
		c.Fail("page_token", invalidPage)
	}
	return l, c.Err()
}

// escapeInURL escapes a name for any part of a URL. Only a query reads "+" as a space.
func escapeInURL(name string) string { return strings.ReplaceAll(url.QueryEscape(name), "+", "%20") }

// WriteFinished builds a page of up to l.Size jobs. The caller fetches one extra job, whose presence means that
// another page follows.
func WriteFinished(l FinishedListing, page admission.FinishedPage) *admitv1.ListFinishedResponse {
	link := func(tenant, key string) string {
		return admission.FillJobURL(page.JobURL, l.Pool, escapeInURL(tenant), escapeInURL(key))
	}
	out := &admitv1.ListFinishedResponse{Recorded: page.Recorded}
	if l.Filter.Tenant != "" && l.Filter.Key != "" {
		out.Url = link(l.Filter.Tenant, l.Filter.Key)
	}
	for _, h := range page.Horizons {
		out.Horizons = append(out.Horizons, &admitv1.RecordHorizon{Lane: h.Lane, Since: writeWall(h.Since)})
	}
	if len(page.Jobs) > l.Size {
		page.Jobs, page.Resume = page.Jobs[:l.Size], page.Jobs[l.Size-1].Seq
	}
	if page.Resume != 0 {
		out.NextPageToken = sealPage(finishedKind, l.scope(), binary.BigEndian.AppendUint64(nil, page.Resume))
	}
	for _, j := range page.Jobs {
		job := &admitv1.FinishedJob{
			Tenant: j.Tenant, Key: j.Key, Category: j.Category, Outcome: admitv1.FinishedJob_Outcome(j.Outcome), Attempts: j.Attempts,
			WorkerId: j.WorkerID, LastFailureCode: cmp.Or(j.EarlierCode, j.FailureCode), Throttles: int32(j.Throttles), Url: link(j.Tenant, j.Key),
			DueAt: writeWall(j.DueAt), StartedAt: optionalWall(j.StartedAt), FinishedAt: writeWall(j.FinishedAt), Waited: durationpb.New(j.Waited()),
		}
		if job.Outcome == admitv1.FinishedJob_OUTCOME_DEAD {
			job.FailureCode = j.FailureCode
		}
		out.Jobs = append(out.Jobs, job)
	}
	return out
}
