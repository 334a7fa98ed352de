package calls

import (
	"google.golang.org/grpc/encoding"
	_ "google.golang.org/grpc/encoding/proto" // the codec of everything else
	"google.golang.org/grpc/mem"
)

// encoded is a message that was encoded before: who offers more than can be done must not
// spend his time on encoding what is refused.
type encoded []byte

// preparing leaves what is encoded as it is, and does all else as ever.
var preparing encoding.CodecV2 = prepared{encoding.GetCodecV2("proto")}

type prepared struct{ encoding.CodecV2 }

func (c prepared) Marshal(v any) (mem.BufferSlice, error) {
	if in, ok := v.(encoded); ok {
		return mem.BufferSlice{mem.SliceBuffer(in)}, nil
	}
	return c.CodecV2.Marshal(v)
}

func (c prepared) Unmarshal(data mem.BufferSlice, v any) error {
	if out, ok := v.(*encoded); ok {
		*out = data.Materialize()
		return nil
	}
	return c.CodecV2.Unmarshal(data, v)
}
