package codec

import (
	"strings"
	"testing"

	"google.golang.org/grpc/encoding"
	protocodec "google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/admitd/admit/internal/rpc/clientcodec"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// Whoever encodes a message, whoever decodes it: it is the same, in a buffer of the pool or
// not, and nothing is left of what was decoded into before.
func TestCodecsReadOneAnother(t *testing.T) {
	codecs := map[string]encoding.CodecV2{
		"server": ForServer(), "client": clientcodec.New(), "gRPC": encoding.GetCodecV2(protocodec.Name),
	}
	for _, m := range []proto.Message{
		&admitv1.AcquireRequest{},
		&admitv1.AcquireRequest{Pool: "mail", Tenant: "späti", Cost: proto.Int64(3), MaxWait: durationpb.New(1500)},
		&admitv1.AcquireRequest{Pool: strings.Repeat("mail", 1000)},
		&admitv1.GetPolicyRequest{}, // has no code of its own
	} {
		for by, from := range codecs {
			data, err := from.Marshal(m)
			if err != nil {
				t.Fatal(err)
			}
			for to, reader := range codecs {
				read := m.ProtoReflect().New().Interface()
				if old, ok := read.(*admitv1.AcquireRequest); ok {
					old.WorkerId = "another"
				}
				data.Ref()
				if err := reader.Unmarshal(data, read); err != nil {
					t.Fatal(err)
				}
				if !proto.Equal(m, read) {
					t.Errorf("%v of %s was read by %s as %v", m, by, to, read)
				}
			}
			data.Free()
		}
	}
}

func TestServersRefuseBrokenText(t *testing.T) {
	data, err := clientcodec.New().Marshal(&admitv1.AcquireRequest{Pool: "\xff"})
	if err != nil {
		t.Fatal(err)
	}
	if err := ForServer().Unmarshal(data, &admitv1.AcquireRequest{}); err == nil {
		t.Error("text that is not UTF-8 was let in")
	}
}

func TestClientsRefuseWhatIsCutShort(t *testing.T) {
	data, err := clientcodec.New().Marshal(&admitv1.AcquireRequest{Pool: "mail"})
	if err != nil {
		t.Fatal(err)
	}
	short := data.Materialize()
	if err := clientcodec.New().Unmarshal(mem.BufferSlice{mem.SliceBuffer(short[:len(short)-1])}, &admitv1.AcquireRequest{}); err == nil {
		t.Error("half a message was read")
	}
}
