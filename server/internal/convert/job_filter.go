package convert

import (
	"encoding/binary"
	"strconv"
	"strings"

	"github.com/admitd/admit/admission"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// This file converts CancelEntries and RunEntriesNow, which select jobs and page in the same way.

type jobFilter interface {
	GetPool() string
	GetTenant() string
	GetCategory() string
	GetGroup() string
	GetKeyPrefix() string
	GetDryRun() bool
	GetPageToken() string
}

// ReadCancelEntries validates a request and its page token.
func ReadCancelEntries(in *admitv1.CancelEntriesRequest) (*admission.CancelEntries, error) {
	return readJobFilter(cancelKind, in)
}

// ReadRunEntriesNow validates a request and its page token.
func ReadRunEntriesNow(in *admitv1.RunEntriesNowRequest) (*admission.RunNow, error) {
	f, err := readJobFilter(runNowKind, in)
	return &admission.RunNow{Pool: f.Pool, Tenant: f.Tenant, Category: f.Category, Group: f.Group, KeyPrefix: f.KeyPrefix, From: f.From}, err
}

// ReadRunNow validates a request.
func ReadRunNow(in *admitv1.RunNowRequest) (*admission.RunNow, error) {
	c := NewChecker()
	op := &admission.RunNow{Pool: c.name("pool", in.GetPool()), Tenant: c.tenant("tenant", in.GetTenant()), Key: c.jobKey("key", in.GetKey())}
	return op, c.Err()
}

func readJobFilter(kind byte, in jobFilter) (*admission.CancelEntries, error) {
	c := NewChecker()
	op := &admission.CancelEntries{
		Pool:      c.name("pool", in.GetPool()),
		Tenant:    c.optional(c.tenant, "tenant", in.GetTenant()),
		Category:  c.optional(c.asciiID, "category", in.GetCategory()),
		Group:     c.optional(c.label, "group", in.GetGroup()),
		KeyPrefix: c.optional(c.jobKey, "key_prefix", in.GetKeyPrefix()),
	}
	if in.GetTenant()+in.GetCategory()+in.GetGroup()+in.GetKeyPrefix() == "" {
		c.Fail("tenant", "is empty, and so are category, group and key_prefix; set at least one")
	}
	if in.GetPageToken() == "" {
		return op, c.Err()
	}
	if key, ok := openPage(kind, filterScope(in), in.GetPageToken()); ok && len(key) >= 17 {
		op.From = admission.CancelCursor{
			Heads: key[0] == 1, Tenant: binary.BigEndian.Uint64(key[1:]), Occurrence: binary.BigEndian.Uint64(key[9:]), Key: string(key[17:]),
		}
	} else {
		c.Fail("page_token", invalidPage)
	}
	return op, c.Err()
}

// WriteCancel returns the response to in.
func WriteCancel(in *admitv1.CancelEntriesRequest, res *admission.CancelResult, examples []admission.ListedJob) *admitv1.CancelEntriesResponse {
	return &admitv1.CancelEntriesResponse{
		Cancelled: res.Cancelled, Claimed: res.Claimed, Examples: writeExamples(examples), NextPageToken: filterPage(cancelKind, in, res.Next),
	}
}

// WriteRunEntriesNow returns the response to in.
func WriteRunEntriesNow(in *admitv1.RunEntriesNowRequest, res *admission.RunNowResult, examples []admission.ListedJob) *admitv1.RunEntriesNowResponse {
	return &admitv1.RunEntriesNowResponse{MadeDue: res.Advanced, Examples: writeExamples(examples), NextPageToken: filterPage(runNowKind, in, res.Next)}
}

func writeExamples(examples []admission.ListedJob) (out []*admitv1.Entry) {
	for _, e := range examples {
		out = append(out, WriteEntry(e))
	}
	return out
}

// filterPage returns the page token for a cursor, or "" at the end.
func filterPage(kind byte, in jobFilter, at admission.CancelCursor) string {
	if at == (admission.CancelCursor{}) {
		return ""
	}
	key := []byte{0}
	if at.Heads {
		key[0] = 1
	}
	key = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(key, at.Tenant), at.Occurrence)
	return sealPage(kind, filterScope(in), append(key, at.Key...))
}

func filterScope(in jobFilter) []byte {
	fields := []string{in.GetPool(), in.GetTenant(), in.GetCategory(), in.GetGroup(), in.GetKeyPrefix(), strconv.FormatBool(in.GetDryRun())}
	return []byte(strings.Join(fields, "\x00"))
}
