package policy

import (
	"errors"
	"math"
	"math/big"
	"regexp"
	"strconv"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/admitd/admit/internal/input"
)

// parseScalar reads the value of a policy field.
func parseScalar(text string, field protoreflect.FieldDescriptor) (protoreflect.Value, error) {
	switch field.Kind() {
	case protoreflect.StringKind:
		return protoreflect.ValueOfString(text), nil
	case protoreflect.BoolKind:
		b, err := input.Bool(text)
		return protoreflect.ValueOfBool(b), err
	case protoreflect.MessageKind:
		d, err := input.Duration(text)
		if err != nil && wholeDuration.MatchString(text) { // it overflows, so let validation name the field's range
			d, err = math.MaxInt64, nil
		}
		return protoreflect.ValueOfMessage(durationpb.New(d).ProtoReflect()), err
	case protoreflect.EnumKind:
		values := field.Enum().Values()
		for i := range values.Len() {
			if _, err := input.Enum(text, string(values.Get(i).Name())); err == nil {
				return protoreflect.ValueOfEnum(values.Get(i).Number()), nil
			}
		}
		n, err := parseInt32(text)
		if err == nil && values.ByNumber(protoreflect.EnumNumber(n)) == nil {
			err = errRange
		}
		return protoreflect.ValueOfEnum(protoreflect.EnumNumber(n)), err
	case protoreflect.Int32Kind:
		n, err := parseInt32(text)
		return protoreflect.ValueOfInt32(n), err
	case protoreflect.Int64Kind:
		n, err := parseInt64(text)
		return protoreflect.ValueOfInt64(n), err
	}
	return protoreflect.Value{}, errors.ErrUnsupported
}

var (
	wholeDuration = regexp.MustCompile(`^\d+[smhdw]$`)
	withSuffix    = regexp.MustCompile(`^([\d.]{1,32})([a-zA-Z]{1,2})$`)
	// multipliers are the suffixes of a Kubernetes quantity.
	multipliers = map[string]int64{
		"k": 1e3, "M": 1e6, "G": 1e9, "T": 1e12, "P": 1e15, "E": 1e18,
		"Ki": 1 << 10, "Mi": 1 << 20, "Gi": 1 << 30, "Ti": 1 << 40, "Pi": 1 << 50, "Ei": 1 << 60,
	}
	errRange = errors.New("out of range")
)

// parseInt64 also accepts a suffix, as in 10k and 2Mi. It rounds such a number down, so 0.1Ki is 102.
func parseInt64(text string) (int64, error) {
	parts := withSuffix.FindStringSubmatch(text)
	if parts == nil || multipliers[parts[2]] == 0 {
		return input.Decimal(text)
	}
	x, ok := new(big.Rat).SetString(parts[1])
	if !ok {
		return 0, strconv.ErrSyntax
	}
	x.Mul(x, big.NewRat(multipliers[parts[2]], 1))
	n := new(big.Int).Quo(x.Num(), x.Denom())
	if !n.IsInt64() {
		return 0, errRange
	}
	return n.Int64(), nil
}

func parseInt32(text string) (int32, error) {
	n, err := parseInt64(text)
	if n < math.MinInt32 || n > math.MaxInt32 {
		return 0, errRange
	}
	return int32(n), err
}

// cause returns the explanation of an *input.AmbiguousError as a suffix for a message, or "" for any
// other error.
func cause(err error) string {
	if ambiguous, ok := errors.AsType[*input.AmbiguousError](err); ok {
		return ": " + ambiguous.Cause
	}
	return ""
}
