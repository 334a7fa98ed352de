package forwardauth

import (
	"bytes"

	ratelimitcommonv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/admitd/admit/internal/envoy/descriptor"
)

// MarkField is the number of the unknown protobuf field in which forward auth marks Envoy's messages.
const MarkField = protowire.MaxValidNumber - 1

// pathMark is an unknown protobuf field that marks an entry whose source is "path", since Envoy's message has no field
// for that. It travels with a forwarded request, so that the leader folds the value and the rules' patterns.
var pathMark = protowire.AppendVarint(protowire.AppendTag(nil, MarkField, protowire.VarintType), 1)

// exactMark marks an entry whose key is that of a path, but whose source is not. Envoy's own would be folded.
var exactMark = protowire.AppendVarint(protowire.AppendTag(nil, MarkField, protowire.VarintType), 0)

// EnvoyEntry returns an entry of Envoy's request. isPath means that its source is "path".
func EnvoyEntry(key, value string, isPath bool) *ratelimitcommonv3.RateLimitDescriptor_Entry {
	e := &ratelimitcommonv3.RateLimitDescriptor_Entry{Key: key, Value: value}
	if isPath {
		e.ProtoReflect().SetUnknown(bytes.Clone(pathMark))
	} else if key == descriptor.PathKey {
		e.ProtoReflect().SetUnknown(bytes.Clone(exactMark))
	}
	return e
}

// HasPath reports whether EnvoyEntry marked e as a path.
func HasPath(e *ratelimitcommonv3.RateLimitDescriptor_Entry) bool {
	return bytes.Equal(e.ProtoReflect().GetUnknown(), pathMark)
}

// IsExact reports whether EnvoyEntry marked e as no path, whatever its key.
func IsExact(e *ratelimitcommonv3.RateLimitDescriptor_Entry) bool {
	return bytes.Equal(e.ProtoReflect().GetUnknown(), exactMark)
}
