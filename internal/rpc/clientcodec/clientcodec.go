// Package clientcodec is a gRPC protobuf codec that uses generated code for the most frequent messages,
// and reflection for the rest. The generated code takes a third of the time.
package clientcodec

import (
	"fmt"

	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/types/known/emptypb"
)

// frequent is a message with generated (vtprotobuf) encoding methods.
type frequent interface {
	SizeVT() int
	MarshalToSizedBufferVT([]byte) (int, error)
	Reset()
	UnmarshalVT([]byte) error
}

type client struct{ encoding.CodecV2 }

// New returns the codec for clients. It trusts nodes to send only valid UTF-8.
func New() encoding.CodecV2 { return client{encoding.GetCodecV2(proto.Name)} }

func (c client) Marshal(v any) (mem.BufferSlice, error) {
	m, ok := v.(frequent)
	if !ok {
		return c.CodecV2.Marshal(v)
	}
	size, pool := m.SizeVT(), mem.DefaultBufferPool()
	if mem.IsBelowBufferPoolingThreshold(size) {
		pool = mem.NopBufferPool{}
	}
	buf := pool.Get(size)
	if _, err := m.MarshalToSizedBufferVT(*buf); err != nil {
		pool.Put(buf)
		return nil, fmt.Errorf("encode %T: %w", v, err)
	}
	return mem.BufferSlice{mem.NewBuffer(buf, pool)}, nil
}

func (c client) Unmarshal(data mem.BufferSlice, v any) error {
	if m, ok := v.(frequent); ok {
		return decode(data, m)
	}
	if m, ok := v.(*emptypb.Empty); ok { // a session's raw response; copy it whole, not field by field
		m.ProtoReflect().SetUnknown(data.Materialize())
		return nil
	}
	return c.CodecV2.Unmarshal(data, v)
}

func decode(data mem.BufferSlice, m frequent) error {
	buf := data.MaterializeToBuffer(mem.DefaultBufferPool())
	defer buf.Free()
	m.Reset()
	if err := m.UnmarshalVT(buf.ReadOnlyData()); err != nil {
		return fmt.Errorf("decode %T: %w", m, err)
	}
	return nil
}
