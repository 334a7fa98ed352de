// Package codec is the gRPC protobuf codec of nodes and sidecars. It encodes as package clientcodec does, and checks a
// request's size and text as it decodes.
package codec

import (
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/admitd/admit/internal/rpc/clientcodec"
)

type server struct{ encoding.CodecV2 }

// ForServer returns the codec for servers. It decodes by reflection, because the generated
// decoders accept invalid UTF-8. It only marks a request that has too many items; see ExcessOf.
func ForServer() encoding.CodecV2 { return server{clientcodec.New()} }

func (c server) Unmarshal(data mem.BufferSlice, v any) error {
	m, ok := v.(protoreflect.ProtoMessage)
	if !ok {
		return c.CodecV2.Unmarshal(data, v)
	}
	buf := data.MaterializeToBuffer(mem.DefaultBufferPool())
	defer buf.Free()
	if buf.Len() > maxUncounted {
		if excess := countWire(buf.ReadOnlyData(), m.ProtoReflect().Descriptor()); excess != nil {
			excess.mark(m)
			return nil
		}
	}
	return decodeRequest(buf.ReadOnlyData(), m)
}
