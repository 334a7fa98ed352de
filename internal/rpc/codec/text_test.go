package codec

import (
	"maps"
	"testing"

	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

var requests = []proto.Message{
	&admitv1.AcquireRequest{}, &admitv1.ReleaseRequest{}, &admitv1.BatchAcquireRequest{}, &admitv1.BatchReleaseRequest{},
	&admitv1.SessionRequest{},
}

// withText returns, by its path, a message for each field of text however deep, that has it there.
func withText(of protoreflect.MessageDescriptor, text string) map[string][]byte {
	all := map[string][]byte{}
	for i := range of.Fields().Len() {
		f, values := of.Fields().Get(i), map[string][]byte{}
		switch f.Kind() {
		case protoreflect.StringKind:
			values[""] = []byte(text)
		case protoreflect.MessageKind:
			values = withText(f.Message(), text)
		}
		for path, v := range values {
			all["."+f.TextName()+path] = protowire.AppendBytes(protowire.AppendTag(nil, f.Number(), protowire.BytesType), v)
		}
	}
	return all
}

func decoded(like proto.Message, b []byte) (proto.Message, error) {
	m := like.ProtoReflect().New().Interface()
	return m, ForServer().Unmarshal(mem.BufferSlice{mem.SliceBuffer(b)}, m)
}

func TestEveryTextOfARequestIsLookedAt(t *testing.T) {
	for _, like := range requests {
		for text, good := range map[string]bool{"é": true, "\xff": false} {
			for path, b := range withText(like.ProtoReflect().Descriptor(), text) {
				if _, err := decoded(like, b); (err == nil) != good {
					t.Errorf("%T%s with %q: %v", like, path, text, err)
				}
			}
		}
	}
}

// What reflection takes is taken, and what is taken can be forwarded.
func FuzzRequests(f *testing.F) {
	for _, like := range requests {
		for b := range maps.Values(withText(like.ProtoReflect().Descriptor(), "text")) {
			f.Add(b)
		}
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		for _, like := range requests {
			m, err := decoded(like, b)
			if err == nil {
				_, err = proto.Marshal(m)
			} else if proto.Unmarshal(b, m) != nil {
				continue
			}
			if err != nil {
				t.Errorf("%T: %v", like, err)
			}
		}
	})
}
