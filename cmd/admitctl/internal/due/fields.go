package due

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"strings"
	"unicode"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/admitd/admit/internal/input"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func specFields() protoreflect.FieldDescriptors {
	return (*admitv1.EntrySpec)(nil).ProtoReflect().Descriptor().Fields()
}

// foldName makes "Due at", "due-at", "dueAt" and "due_at" equal.
func foldName(name string) string {
	return strings.Map(func(r rune) rune {
		if r == '_' || r == '-' || unicode.IsSpace(r) {
			return -1
		}
		return unicode.ToLower(r)
	}, name)
}

// fieldNamed returns the field of an entry, or nil.
func fieldNamed(name string) protoreflect.FieldDescriptor {
	fields, name := specFields(), foldName(name)
	for i := range fields.Len() {
		if strings.EqualFold(fields.Get(i).JSONName(), name) {
			return fields.Get(i)
		}
	}
	return nil
}

func fieldList() string {
	fields := specFields()
	names := make([]string, fields.Len())
	for i := range names {
		names[i] = string(fields.Get(i).Name())
	}
	return strings.Join(names, ", ")
}

// set parses text into a field of the entry.
func (f *fileFormat) set(spec *admitv1.EntrySpec, field protoreflect.FieldDescriptor, text string) error {
	m := spec.ProtoReflect()
	if oneof := field.ContainingOneof(); oneof != nil && m.WhichOneof(oneof) != nil {
		return fmt.Errorf("%s: cannot be combined with %s; set only one", field.Name(), m.WhichOneof(oneof).Name())
	}
	var err error
	if field.IsMap() {
		spec.Costs, err = parseCosts(text)
	} else {
		var v protoreflect.Value
		if v, err = f.value(field, text); err == nil {
			m.Set(field, v)
		}
	}
	if err != nil {
		return fmt.Errorf("%s: %w", field.Name(), valueError(err, text))
	}
	return nil
}

// valueError adds the value to a parser's error.
func valueError(err error, text string) error {
	if ambiguous := (*input.AmbiguousError)(nil); errors.As(err, &ambiguous) {
		return fmt.Errorf("%.64q is ambiguous: %w", text, err)
	}
	return fmt.Errorf("%w, got %.64q", err, text)
}

// clockDuration is how spreadsheets save a duration.
var clockDuration = regexp.MustCompile(`^(\d+):([0-5]\d):([0-5]\d)$`)

func (f *fileFormat) value(field protoreflect.FieldDescriptor, text string) (protoreflect.Value, error) {
	switch kind := field.Kind(); {
	case kind == protoreflect.StringKind:
		return protoreflect.ValueOfString(text), nil
	case kind == protoreflect.BoolKind:
		b, err := input.Bool(text)
		return protoreflect.ValueOfBool(b), err
	case kind == protoreflect.Int64Kind:
		n, err := input.Decimal(text)
		return protoreflect.ValueOfInt64(n), err
	case kind == protoreflect.Int32Kind:
		n, err := input.Decimal(text)
		if n < math.MinInt32 || n > math.MaxInt32 {
			err = errors.New("expected a whole number that fits in 32 bits")
		}
		return protoreflect.ValueOfInt32(int32(n)), err
	case field.Message().Name() == "Timestamp":
		t, err := f.parse(text)
		return protoreflect.ValueOfMessage(timestamppb.New(t).ProtoReflect()), err
	}
	d, err := input.Duration(clockDuration.ReplaceAllString(text, "${1}h${2}m${3}s"))
	return protoreflect.ValueOfMessage(durationpb.New(d).ProtoReflect()), err
}

func parseCosts(text string) (map[string]int64, error) {
	costs := map[string]int64{}
	for pair := range strings.SplitSeq(text, ",") {
		meter, amount, ok := strings.Cut(pair, "=")
		meter = strings.TrimSpace(meter)
		if _, twice := costs[meter]; twice || !ok {
			return nil, errors.New("expected each meter once, such as input=3000,output=100")
		}
		n, err := input.Decimal(strings.TrimSpace(amount))
		if err != nil {
			return nil, err
		}
		costs[meter] = n
	}
	return costs, nil
}
