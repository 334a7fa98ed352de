package format

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	storagev1 "github.com/admitd/admit/proto/admit/storage/v1"
)

// unknownFields returns, by path, an encoding of d with field 99 in each nested message.
func unknownFields(d protoreflect.MessageDescriptor) map[string][]byte {
	cases := map[string][]byte{string(d.Name()): append(protowire.AppendTag(nil, 99, protowire.VarintType), 1)}
	for i := range d.Fields().Len() {
		f := d.Fields().Get(i)
		if f.Message() == nil {
			continue
		}
		for path, b := range unknownFields(f.Message()) {
			cases[string(f.Name())+"."+path] = protowire.AppendBytes(protowire.AppendTag(nil, f.Number(), protowire.BytesType), b)
		}
	}
	return cases
}

func TestUnknownFieldsAreRejectedAtAnyDepth(t *testing.T) {
	snapshot := func(header, rows, footer []byte) error {
		var file bytes.Buffer
		f, err := newFrameWriter(&file)
		if err != nil {
			return err
		}
		defer f.close()
		valid, err := proto.Marshal(&storagev1.SnapshotHeader{FormatVersion: snapshotFormat, FeatureLevel: 1})
		if err := errors.Join(err, f.write(headerFrame, append(valid, header...)), f.write(rowsFrame, rows), f.write(footerFrame, footer)); err != nil {
			return err
		}
		_, _, err = ReadSnapshot(&file)
		return err
	}
	for m, read := range map[proto.Message]func([]byte) error{
		&storagev1.Command{}: func(b []byte) error {
			b = append(make([]byte, envelopeSize), b...)
			sealEnvelope(b)
			_, _, err := DecodeCommand(1, b)
			return err
		},
		&storagev1.SnapshotHeader{}: func(b []byte) error { return snapshot(b, nil, nil) },
		&storagev1.Row{}:            func(b []byte) error { return snapshot(nil, protowire.AppendBytes(nil, b), nil) },
		&storagev1.SnapshotFooter{}: func(b []byte) error { return snapshot(nil, nil, b) },
	} {
		for path, b := range unknownFields(m.ProtoReflect().Descriptor()) {
			if err := read(b); !errors.Is(err, ErrUnknownFormat) || !strings.Contains(err.Error(), "unknown field 99") {
				t.Errorf("%T, %s: got %v, want unknown field 99", m, path, err)
			}
		}
	}
}
