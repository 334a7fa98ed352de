package codec

import (
	"testing"

	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/protobuf/proto"
)

func TestEnvoysTextIsEscaped(t *testing.T) {
	like := &ratelimitv3.RateLimitRequest{HitsAddend: 7}
	hits, _ := proto.Marshal(like)
	fields := like.ProtoReflect().Descriptor()
	for text, escaped := range map[string]string{"Jos\xe9": "Jos%E9", "é\ufffd\xe2\x82/": "é\ufffd%E2%82/"} {
		for path, b := range withText(fields, text) {
			want, _ := decoded(like, append(withText(fields, escaped)[path], hits...))
			if got, err := decoded(like, append(b, hits...)); err != nil || !proto.Equal(got, want) {
				t.Errorf("%s with %q: got %v, %v; want %v", path, text, got, err, want)
			}
			if _, err := decoded(like, b[:len(b)-1]); err == nil {
				t.Errorf("%s: a truncated request was accepted", path)
			}
		}
	}
}
