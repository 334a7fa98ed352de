package policy

import (
	"fmt"
	"strings"

	"go.yaml.in/yaml/v4"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/admitd/admit/internal/input"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

const durationName = "google.protobuf.Duration"

// tree reads a YAML document into a policy message and checks its structure, reporting unknown
// keys, duplicate keys and values of the wrong type. It also records each field's node, so that
// validation errors can be given a line and column.
type tree struct {
	policy   *admitv1.Policy
	nodes    map[string]*yaml.Node                       // by path key
	fields   map[*yaml.Node]protoreflect.FieldDescriptor // of scalars
	paths    map[*yaml.Node]path                         // of scalars
	broken   map[*yaml.Node]bool                         // reported already
	tainted  map[string]bool                             // path keys whose value could not be read
	around   map[string]bool                             // the direct parents of tainted keys
	within   map[string]bool                             // path keys that are tainted or contain one that is
	problems []Problem
}

func newTree(root *yaml.Node) *tree {
	t := &tree{
		policy:  &admitv1.Policy{},
		within:  map[string]bool{},
		nodes:   map[string]*yaml.Node{},
		fields:  map[*yaml.Node]protoreflect.FieldDescriptor{},
		paths:   map[*yaml.Node]path{},
		broken:  map[*yaml.Node]bool{},
		tainted: map[string]bool{},
		around:  map[string]bool{},
	}
	t.message(path{}, root, t.policy.ProtoReflect())
	t.refuseCurrency()
	return t
}

// full reports that there are more problems than an error shows.
func (t *tree) full() bool { return len(t.problems) > input.MaxErrors }

func (t *tree) message(p path, node *yaml.Node, msg protoreflect.Message) {
	desc := msg.Descriptor()
	t.nodes[p.key] = node
	if node.Kind != yaml.MappingNode {
		t.report(p, node, "expected a mapping with %s, got %s", strings.Join(fieldNames(desc), ", "), Found(node))
		return
	}
	given := map[protoreflect.Name]bool{}
	for i := 0; i+1 < len(node.Content) && !t.full(); i += 2 {
		key, value := node.Content[i], node.Content[i+1]
		field := findField(desc, key)
		if field == nil {
			t.unknown(p, key, value, desc)
			continue
		}
		at := p.field(string(field.Name()))
		if given[field.Name()] {
			t.report(at, key, "given twice")
			continue
		}
		given[field.Name()] = true
		t.value(at, value, field, msg)
	}
}

func (t *tree) value(p path, node *yaml.Node, field protoreflect.FieldDescriptor, msg protoreflect.Message) {
	t.nodes[p.key] = node
	switch {
	case field.IsMap():
		t.entries(p, node, field, msg.Mutable(field).Map())
	case field.IsList():
		if node.Kind != yaml.SequenceNode {
			t.report(p, node, "expected a list, got %s", Found(node))
			return
		}
		list := msg.Mutable(field).List()
		for i := 0; i < len(node.Content) && !t.full(); i++ {
			list.Append(t.single(p.index(i), node.Content[i], field, list.NewElement()))
		}
	default:
		msg.Set(field, t.single(p, node, field, msg.NewField(field)))
	}
}

func (t *tree) entries(p path, node *yaml.Node, field protoreflect.FieldDescriptor, into protoreflect.Map) {
	if node.Kind != yaml.MappingNode {
		t.report(p, node, "expected a mapping, got %s", Found(node))
		return
	}
	given := map[string]bool{}
	for i := 0; i+1 < len(node.Content) && !t.full(); i += 2 {
		key, value := node.Content[i], node.Content[i+1]
		at := p.entry(key.Value)
		switch {
		case key.Kind != yaml.ScalarNode:
			t.report(p, key, "expected a name as key, got %s", Found(key))
		case given[key.Value]:
			t.report(at, key, "given twice")
		default:
			given[key.Value] = true
			into.Set(protoreflect.ValueOfString(key.Value).MapKey(), t.single(at, value, field.MapValue(), into.NewValue()))
		}
	}
}

// single reads a value that is neither a list nor a map. The parameter empty is a new value of the
// field's type. single fills it in for a message, and returns it unchanged for an invalid scalar.
func (t *tree) single(p path, node *yaml.Node, field protoreflect.FieldDescriptor, empty protoreflect.Value) protoreflect.Value {
	t.nodes[p.key] = node
	if m := field.Message(); m != nil && m.FullName() != durationName {
		t.message(p, node, empty.Message())
		return empty
	}
	t.fields[node], t.paths[node] = field, p
	value, err := parseScalar(node.Value, field)
	if err != nil || node.Kind != yaml.ScalarNode || node.Tag == "!!null" {
		t.wrongValue(node, err)
		return empty
	}
	if name := field.Name(); node.Value == "" && (name == "plan" || name == "default_plan") { // an empty name would silently remove the plan's limits
		t.report(p, node, "is empty; name a plan, or leave the key out")
	}
	return value
}

// wrongValue reports a scalar that is invalid for its field. An invalid boolean suppresses the
// validation errors of its whole message (see mayBeFollowOnError), because the boolean may decide
// which other fields are required.
func (t *tree) wrongValue(node *yaml.Node, err error) {
	around, _ := parent(t.paths[node].key)
	if t.fields[node].Kind() == protoreflect.BoolKind {
		t.taint(around)
	}
	fix := t.rateFix(around, t.fields[node].ContainingMessage(), "", node.Value)
	t.report(t.paths[node], node, "expected %s, got %s%s", expected(t.fields[node]), Found(node), cause(err)+fix)
}

func (t *tree) unknown(p path, key, value *yaml.Node, desc protoreflect.MessageDescriptor) {
	message, meant := t.unknownKey(p, key, value, desc)
	if key.Kind != yaml.ScalarNode {
		message = fmt.Sprintf("expected a key such as %s, got %s", fieldNames(desc)[0], Found(key))
	}
	t.problems = append(t.problems, Problem{
		Line: key.Line, Column: key.Column, Field: p.shown, Message: message, UnknownKey: key.Value,
	})
	if meant != "" {
		t.taint(p.field(meant).key)
	}
}

func (t *tree) report(p path, node *yaml.Node, format string, args ...any) {
	t.broken[node] = true
	t.taint(p.key)
	t.problems = append(t.problems, Problem{
		Line: node.Line, Column: node.Column, Field: p.shown, Message: fmt.Sprintf(format, args...),
	})
}

// nearest returns the node for a path key or, if the file omits that field, the node of its
// closest ancestor.
func (t *tree) nearest(key string) *yaml.Node {
	for {
		if node, ok := t.nodes[key]; ok {
			return node
		}
		key, _ = parent(key)
	}
}

// isValueOf reports whether node is the scalar value of the field at key, so that an error there
// can quote it. It is false for a map entry, where the error may be about the map key.
func (t *tree) isValueOf(node *yaml.Node, key string) bool {
	field := t.fields[node]
	return field != nil && node == t.nodes[key] && !field.ContainingMessage().IsMapEntry()
}

func (t *tree) taint(key string) {
	t.tainted[key] = true
	if outer, ok := parent(key); ok {
		t.around[outer] = true
	}
	for outer, ok := key, true; ok; outer, ok = parent(outer) {
		t.within[outer] = true
	}
}

// mayBeFollowOnError reports whether a validation error at key may be only a side effect of a value that
// could not be read. Such errors are not shown.
func (t *tree) mayBeFollowOnError(key string) bool {
	if t.around[key] {
		return true
	}
	for outer, ok := key, true; ok; outer, ok = parent(outer) {
		if t.tainted[outer] || t.refers(outer, key[len(outer):]) {
			return true
		}
	}
	return false
}

// references maps a field to the other fields that its validation depends on.
var references = map[string][]string{
	"leave_tokens": {"buckets"}, "overrides": {"buckets"}, "rules": {"buckets"}, "categories": {"lanes"}, "category": {"categories"},
	"leave_slots": {"max_active"}, "preferred_active": {"max_active"}, "max": {"capacity", "base"}, "idle_return": {"ttl"},
	"safe": {"capacity", "on_loss"}, "resume": {"above"}, "resume_age": {"above_age"},
	"refill": {"window"}, "period": {"window"}, "time_zone": {"window"}, "key": {"scope"}, "share": {"scope", "charge"},
}

// refers reports whether validating a field depends on another field that could not be read
// completely. outer is the path key (see path) of a message that contains both, and place is the
// rest of the first field's key.
func (t *tree) refers(outer, place string) bool {
	for segment := range strings.SplitSeq(place, separator) {
		for _, to := range references[segment] {
			if t.within[outer+separator+to] {
				return true
			}
		}
	}
	return strings.HasSuffix(place, separator+"lane") && t.within[outer+separator+"lanes"]
}

// findField finds a field by its name in the API or in its JSON form.
func findField(desc protoreflect.MessageDescriptor, key *yaml.Node) protoreflect.FieldDescriptor {
	if key.Kind != yaml.ScalarNode {
		return nil
	}
	if f := desc.Fields().ByTextName(key.Value); f != nil {
		return f
	}
	return desc.Fields().ByJSONName(key.Value)
}

func fieldNames(desc protoreflect.MessageDescriptor) []string {
	names := make([]string, desc.Fields().Len())
	for i := range names {
		names[i] = desc.Fields().Get(i).TextName()
	}
	return names
}

func expected(field protoreflect.FieldDescriptor) string {
	switch field.Kind() {
	case protoreflect.MessageKind:
		return "a duration such as 30s or 1h30m"
	case protoreflect.BoolKind:
		return "true or false"
	case protoreflect.EnumKind:
		values := field.Enum().Values()
		var names []string
		for i := 1; i < values.Len(); i++ {
			names = append(names, string(values.Get(i).Name()))
		}
		last := len(names) - 1
		return strings.TrimPrefix(strings.Join(names[:last], ", ")+" or "+names[last], " or ")
	case protoreflect.StringKind:
		return "a string"
	}
	return "a whole number"
}

// Found describes a node for the "got ..." part of an error message.
func Found(node *yaml.Node) string {
	switch node.Kind {
	case yaml.MappingNode:
		return "a mapping"
	case yaml.SequenceNode:
		return "a list"
	}
	if node.Tag == "!!null" {
		return "nothing"
	}
	const most = 60
	if len(node.Value) > most {
		return fmt.Sprintf("%.*q…", most, node.Value)
	}
	return fmt.Sprintf("%q", node.Value)
}
