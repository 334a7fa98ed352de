package convert

import (
	"strings"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/admitd/admit/admission"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// KeyListing is a request for a page of paused keys.
type KeyListing struct {
	Filter admission.PausedKeyFilter
	After  admission.KeyPlace
	Size   int
}

func ReadListPausedKeys(in *admitv1.ListPausedKeysRequest) (KeyListing, error) {
	c := NewChecker()
	l := KeyListing{
		Filter: admission.PausedKeyFilter{Pool: c.name("pool", in.GetPool()), Tenant: c.optional(c.tenant, "tenant", in.GetTenant())},
		Size:   c.orDefault("page_size", in.GetPageSize(), MaxItems, defaultPage),
	}
	if token := in.GetPageToken(); token != "" {
		place, ok := openPage(pausedKeyKind, l.scope(), token)
		if parts := strings.SplitN(string(place), "\x00", 3); ok && len(parts) == 3 {
			l.After = admission.KeyPlace{Bucket: parts[0], Tenant: parts[1], Value: parts[2]}
		} else {
			c.Fail("page_token", invalidPage)
		}
	}
	return l, c.Err()
}

func (l KeyListing) scope() []byte { return []byte(l.Filter.Pool + "\x00" + l.Filter.Tenant) }

// WritePausedKeys builds a page of paused keys. next is the key after which the list continues, or zero on the
// last page.
func WritePausedKeys(index uint64, l KeyListing, rows []admission.PausedKey, next admission.KeyPlace) *admitv1.ListPausedKeysResponse {
	out := &admitv1.ListPausedKeysResponse{LogIndex: index}
	if next != (admission.KeyPlace{}) {
		out.NextPageToken = sealPage(pausedKeyKind, l.scope(), []byte(next.Bucket+"\x00"+next.Tenant+"\x00"+next.Value))
	}
	for _, k := range rows {
		out.Keys = append(out.Keys, &admitv1.PausedKey{Bucket: k.Bucket, Tenant: k.Tenant, Key: k.Key, Value: k.Value, Pause: writeKeyPause(k.KeyPause)})
	}
	return out
}

func writeKeyPause(p admission.KeyPause) *admitv1.KeyPause {
	if p.Cause == 0 {
		return nil
	}
	return &admitv1.KeyPause{Cause: admitv1.LimitCause(p.Cause), Failures: p.Failures, NextCallIn: durationpb.New(p.Left)}
}

func readResumeKey(pool string, key *admitv1.KeyTarget) (admission.Pause, error) {
	c := NewChecker()
	if n := len(key.GetValue()); n == 0 || n > maxKeyValue {
		c.Fail("key.value", "has %d bytes, expected 1 to %d", n, maxKeyValue)
	}
	op := admission.Pause{
		Pool: c.name("pool", pool), Kind: admission.TargetKey, Resume: true,
		Name: c.name("key.bucket", key.GetBucket()), Tenant: c.optional(c.tenant, "key.tenant", key.GetTenant()), Value: key.GetValue(),
	}
	return op, c.Err()
}
