package format

import (
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// Generation does not check the hand-written mappers, so this finds a message field that one
// of them leaves out. The round-trip tests find a field of package admission.
func TestEveryStoredFieldIsWritten(t *testing.T) {
	for _, op := range everyOp() {
		m, err := opToStorage(op)
		if err != nil {
			t.Fatal(err)
		}
		checkWritten(t, m.ProtoReflect())
	}
	for _, row := range everyRow() {
		m, err := new(rowMessage).of(row)
		if err != nil {
			t.Fatal(err)
		}
		checkWritten(t, m.ProtoReflect())
	}
}

// checkWritten fails for a field of m, at any depth, that is not set and is not one of a oneof.
func checkWritten(t *testing.T, m protoreflect.Message) {
	t.Helper()
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		switch f := fields.Get(i); {
		case !m.Has(f):
			if oneof := f.ContainingOneof(); oneof == nil || oneof.IsSynthetic() {
				t.Errorf("%s is not written: set it in its mapper, and in everyOp or everyRow", f.FullName())
			}
		case f.Message() == nil || f.IsMap(): // map values have generated mappers
		case f.IsList():
			checkWritten(t, m.Get(f).List().Get(0).Message())
		default:
			checkWritten(t, m.Get(f).Message())
		}
	}
}
