package convert

import (
	"encoding/binary"
	"strconv"
	"strings"

	"github.com/admitd/admit/admission"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// ReadCancelEntries validates a request and its page token.
func ReadCancelEntries(in *admitv1.CancelEntriesRequest) (*admission.CancelEntries, error) {
	c := NewChecker()
	op := &admission.CancelEntries{
		Pool:      c.name("pool", in.GetPool()),
		Tenant:    c.optional(c.identity, "tenant", in.GetTenant()),
		Category:  c.optional(c.asciiID, "category", in.GetCategory()),
		Group:     c.optional(c.identity, "group", in.GetGroup()),
		KeyPrefix: c.optional(c.identity, "key_prefix", in.GetKeyPrefix()),
	}
	if in.GetTenant()+in.GetCategory()+in.GetGroup()+in.GetKeyPrefix() == "" {
		c.Fail("tenant", "is empty, and so are category, group and key_prefix; set at least one")
	}
	if in.GetPageToken() == "" {
		return op, c.Err()
	}
	if key, ok := openPage(cancelKind, cancelScope(in), in.GetPageToken()); ok && len(key) >= 17 {
		op.From = admission.CancelCursor{
			Heads: key[0] == 1, Tenant: binary.BigEndian.Uint64(key[1:]), Occurrence: binary.BigEndian.Uint64(key[9:]), Key: string(key[17:]),
		}
	} else {
		c.Fail("page_token", invalidPage)
	}
	return op, c.Err()
}

// WriteCancel converts the result of a request, and the examples of a dry run.
func WriteCancel(in *admitv1.CancelEntriesRequest, res *admission.CancelResult, examples []admission.ListedEntry) *admitv1.CancelEntriesResponse {
	out := &admitv1.CancelEntriesResponse{Cancelled: res.Cancelled, Claimed: res.Claimed}
	for _, e := range examples {
		out.Examples = append(out.Examples, WriteEntry(e))
	}
	if at := res.Next; at != (admission.CancelCursor{}) {
		key := []byte{0}
		if at.Heads {
			key[0] = 1
		}
		key = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(key, at.Tenant), at.Occurrence)
		out.NextPageToken = sealPage(cancelKind, cancelScope(in), append(key, at.Key...))
	}
	return out
}

func cancelScope(in *admitv1.CancelEntriesRequest) []byte {
	fields := []string{in.GetPool(), in.GetTenant(), in.GetCategory(), in.GetGroup(), in.GetKeyPrefix(), strconv.FormatBool(in.GetDryRun())}
	return []byte(strings.Join(fields, "\x00"))
}
