package sessionrpc

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
	admitv1alpha1 "github.com/admitd/admit/proto/admit/v1alpha1"
)

func TestAlphaMessagesAreIdenticalOnTheWire(t *testing.T) {
	messages := func(file protoreflect.FileDescriptor) proto.Message {
		all := protodesc.ToFileDescriptorProto(file).GetMessageType()
		for _, m := range all {
			for _, f := range m.GetField() {
				f.TypeName = proto.String(strings.Replace(f.GetTypeName(), "v1alpha1", "v1", 1))
			}
		}
		return &descriptorpb.FileDescriptorProto{MessageType: all}
	}
	v1, alpha := messages(admitv1.File_admit_v1_session_service_proto), messages(admitv1alpha1.File_admit_v1alpha1_session_service_proto)
	if !proto.Equal(v1, alpha) {
		t.Errorf("admit.v1 has\n%v\nadmit.v1alpha1 has\n%v", v1, alpha)
	}
}
