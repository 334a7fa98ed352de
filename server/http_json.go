package server

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"regexp"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/rpc/codec"
	"github.com/admitd/admit/server/internal/convert"
)

// rawJSON is a connect codec for raw bytes. It defers parsing until the limiter has admitted
// the call. Connect's own codec would also drop unknown fields and enum names.
type rawJSON struct{}

func (rawJSON) Name() string { return "json" }

func (rawJSON) MarshalWrite(_ context.Context, dst io.Writer, msg any) error {
	_, err := dst.Write(msg.([]byte))
	return err
}

func (rawJSON) UnmarshalRead(_ context.Context, src io.Reader, msg any) (err error) {
	*msg.(*[]byte), err = io.ReadAll(src)
	return err
}

// decodeJSON parses a request. An empty body is an empty request.
func decodeJSON(body []byte, into proto.Message) error {
	if len(bytes.TrimSpace(body)) == 0 {
		return nil
	}
	if err := codec.UnmarshalJSON(body, into); err != nil {
		return invalidRequest(fmt.Sprintf("the request is not valid JSON for %s: %v%s", proto.MessageName(into), err, enumHint(into, err)))
	}
	return nil
}

// badEnum matches protojson's error for an unknown enum name. It has no typed errors.
var badEnum = regexp.MustCompile(`invalid value for enum field (\w+): "(.*)"$`)

// enumHint suggests the enum value that the caller meant, or else lists them all.
func enumHint(request proto.Message, err error) string {
	match := badEnum.FindStringSubmatch(err.Error())
	if match == nil {
		return ""
	}
	enum := findEnum(request.ProtoReflect().Descriptor(), match[1], map[protoreflect.FullName]bool{})
	if enum == nil {
		return ""
	}
	var names []string
	for i := range enum.Values().Len() {
		name := string(enum.Values().Get(i).Name())
		if strings.HasSuffix("_"+name, "_"+strings.ToUpper(match[2])) {
			return fmt.Sprintf("; did you mean %q?", name)
		}
		names = append(names, name)
	}
	return "; use one of " + strings.Join(names, ", ")
}

// findEnum returns the type of the first enum field with the given JSON name, at any depth.
func findEnum(m protoreflect.MessageDescriptor, name string, seen map[protoreflect.FullName]bool) protoreflect.EnumDescriptor {
	if m == nil || seen[m.FullName()] {
		return nil
	}
	seen[m.FullName()] = true
	if f := m.Fields().ByJSONName(name); f != nil && f.Enum() != nil {
		return f.Enum()
	}
	for i := range m.Fields().Len() {
		if enum := findEnum(m.Fields().Get(i).Message(), name, seen); enum != nil {
			return enum
		}
	}
	return nil
}

func invalidRequest(message string) error {
	return &convert.FieldError{Reason: admission.InvalidField, Violations: []admission.Violation{{Message: message}}}
}

// encodeJSON encodes a response as JSON with the proto field names. It first decodes one
// that the leader sent in wire format.
func encodeJSON(method string, resp any) ([]byte, error) {
	m, ok := resp.(proto.Message)
	if data, done := resp.(encoded); done {
		into, err := answerOf(method)
		if err == nil {
			err = proto.Unmarshal(data, into)
		}
		if err != nil {
			return nil, fmt.Errorf("decode the leader's response: %w", err)
		}
		m, ok = into, true
	}
	if !ok {
		return nil, fmt.Errorf("unexpected response type %T", resp)
	}
	answer, err := protojson.MarshalOptions{UseProtoNames: true}.Marshal(m)
	if err != nil {
		return nil, fmt.Errorf("write JSON: %w", err)
	}
	return answer, nil
}

// answerOf returns an empty message of a method's response type.
func answerOf(method string) (proto.Message, error) {
	name := protoreflect.FullName(strings.ReplaceAll(strings.TrimPrefix(method, "/"), "/", "."))
	found, err := protoregistry.GlobalFiles.FindDescriptorByName(name)
	if err != nil {
		return nil, err
	}
	desc, ok := found.(protoreflect.MethodDescriptor)
	if !ok {
		return nil, fmt.Errorf("%s is not a method", name)
	}
	kind, err := protoregistry.GlobalTypes.FindMessageByName(desc.Output().FullName())
	if err != nil {
		return nil, err
	}
	return kind.New().Interface(), nil
}
