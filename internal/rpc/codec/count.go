package codec

import (
	"cmp"
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/rpc/apilimit"
)

// An empty list item takes two bytes on the wire and up to a few hundred once decoded, so a request of 4 MiB could
// take hundreds of megabytes. Servers therefore count a request's items in its encoded form, and decode it only if it
// is within the limits below.
//
// These limits only bound memory: every valid request fits, and the handlers check the exact rules. A nested list has
// no limit of its own here, because an invalid item must not fail the other items of its batch or session.
const (
	// maxList limits a list or map of the request itself, unless listLimits allows more.
	maxList = apilimit.Items
	// maxItems limits the items of all lists and maps, at any depth. The most in a valid request are 1,000 lists of
	// 256 buckets.
	maxItems = 300_000
	// maxMessages limits the nested messages, which take the most memory. The most in a valid request are those of
	// a policy, which has up to 256 KiB and needs more than four bytes for each.
	maxMessages = 65_536
	// maxUncounted is the size in bytes up to which a request cannot exceed any of these limits.
	maxUncounted = 2 * maxList
)

// listLimits has the API's limits on a request's own lists and maps, by field name, where they differ from maxList and
// apilimit.Named. An error names these, so that it agrees with the handler's.
var listLimits = map[protoreflect.Name]int{
	"abandoned":   apilimit.SessionCalls,
	"buckets":     apilimit.RuleBuckets,
	"by":          apilimit.UsageDimensions,
	"categories":  admission.MaxWorkerCategories,
	"clear":       admission.MaxTenantKeys,
	"descriptors": apilimit.Descriptors,
	"lane_limits": admission.MaxLanes,
	"lanes":       admission.MaxLanes,
	"types":       apilimit.EventTypes,
}

// counter counts the items of one request, in either encoding.
type counter struct {
	items, messages int
	// excess is the first limit that the request exceeded, or nil.
	excess *Excess
}

// addItems counts n items of a list or map.
func (c *counter) addItems(field protoreflect.FieldDescriptor, n int) {
	c.items += n
	if c.items > maxItems && c.excess == nil {
		c.excess = &Excess{string(field.Name()), fmt.Sprintf("has too many items, at most %d are allowed in all lists and maps of a request", maxItems)}
	}
}

// addMessage counts a message in a field, and calls scan to count its contents. index is its position in a list.
func (c *counter) addMessage(field protoreflect.FieldDescriptor, index int, scan func()) {
	if !field.IsMap() { // a map's entry is a message only on the wire
		c.messages++
	}
	if c.messages > maxMessages && c.excess == nil {
		c.excess = &Excess{string(field.Name()), fmt.Sprintf("has too many items, at most %d nested messages are allowed in a request", maxMessages)}
	}
	before := c.excess
	scan()
	switch {
	case c.excess == before:
	case field.IsList():
		c.excess.Field = fmt.Sprintf("%s[%d].%s", field.Name(), index, c.excess.Field)
	default:
		c.excess.Field = fmt.Sprintf("%s.%s", field.Name(), c.excess.Field)
	}
}

// result returns the limit that a request exceeds, or nil. lengths has the item count of each of its fields.
func (c *counter) result(request protoreflect.MessageDescriptor, lengths []int) *Excess {
	for i, n := range lengths {
		field, usual := request.Fields().Get(i), maxList
		if field.IsMap() {
			usual = apilimit.Named
		}
		limit := cmp.Or(listLimits[field.Name()], usual)
		if n > max(limit, maxList) {
			return &Excess{string(field.Name()), fmt.Sprintf("has %d items, at most %d are allowed", n, limit)}
		}
	}
	return c.excess
}

// countWire returns the limit that a request in wire format exceeds, or nil.
func countWire(data []byte, request protoreflect.MessageDescriptor) *Excess {
	var c counter
	lengths := make([]int, request.Fields().Len())
	c.scanWire(data, request, lengths)
	return c.result(request, lengths)
}

// scanWire counts the contents of a message, and adds each field's item count to lengths. It leaves damage for the
// decoder to report, which stops at the same byte.
func (c *counter) scanWire(data []byte, of protoreflect.MessageDescriptor, lengths []int) {
	fields := of.Fields()
	for len(data) > 0 {
		number, kind, tag := protowire.ConsumeTag(data)
		if tag < 0 {
			return
		}
		size := protowire.ConsumeFieldValue(number, kind, data[tag:])
		if size < 0 {
			return
		}
		var value []byte
		if kind == protowire.BytesType {
			value, _ = protowire.ConsumeBytes(data[tag:])
		}
		data = data[tag+size:]
		field := fields.ByNumber(number)
		if field == nil {
			continue // an unknown field is kept as bytes
		}
		index := lengths[field.Index()]
		if field.Cardinality() == protoreflect.Repeated {
			n := itemsIn(field, value)
			lengths[field.Index()] += n
			c.addItems(field, n)
		}
		if c.excess == nil && holdsMessage(field) {
			c.addMessage(field, index, func() { c.scanNested(value, field.Message()) })
		}
	}
}

func (c *counter) scanNested(data []byte, of protoreflect.MessageDescriptor) {
	var onStack [48]int
	c.scanWire(data, of, append(onStack[:0], make([]int, of.Fields().Len())...))
}

func holdsMessage(field protoreflect.FieldDescriptor) bool {
	if field.IsMap() {
		field = field.MapValue()
	}
	return field.Message() != nil
}

// itemsIn returns the number of items in one occurrence of a repeated field. Numbers may be packed into value.
func itemsIn(field protoreflect.FieldDescriptor, value []byte) (n int) {
	switch field.Kind() {
	case protoreflect.MessageKind, protoreflect.StringKind, protoreflect.BytesKind:
	case protoreflect.Fixed32Kind, protoreflect.Sfixed32Kind, protoreflect.FloatKind:
		n = len(value) / 4
	case protoreflect.Fixed64Kind, protoreflect.Sfixed64Kind, protoreflect.DoubleKind:
		n = len(value) / 8
	default:
		for _, b := range value {
			if b < 0x80 { // the last byte of a varint
				n++
			}
		}
	}
	return max(n, 1)
}
