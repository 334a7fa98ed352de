package policy

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/input"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// MaxTestBytes is the size limit of the scenario and workload files with which admitctl tests or simulates a policy.
const MaxTestBytes = 1 << 20

// Load parses and validates a policy in YAML or JSON. name is the file name to use in errors. The error is a
// *FileError that lists the problems found.
func Load(name string, data []byte) (*admitv1.Policy, admission.Policy, error) {
	root, err := parsePolicy(name, data)
	if err != nil {
		return nil, admission.Policy{}, err
	}
	return fromFile(name, root)
}

// parsePolicy parses a policy file and returns the policy's root node. It also accepts
// the GetPolicyResponse that "admitctl policy get" prints with --output json or yaml.
func parsePolicy(name string, data []byte) (*yaml.Node, error) {
	if err := checkFileSize(name, data); err != nil {
		return nil, err
	}
	root, err := ParseYAML(name, data)
	if err != nil || root.Kind != yaml.MappingNode {
		return root, err
	}
	response := (*admitv1.GetPolicyResponse)(nil).ProtoReflect().Descriptor()
	values := map[protoreflect.Name]*yaml.Node{}
	for pair := range slices.Chunk(root.Content, 2) {
		field := findField(response, pair[0])
		if field == nil || values[field.Name()] != nil {
			return root, nil
		}
		values[field.Name()] = pair[1]
	}
	if values["policy"] == nil || values["revision"] == nil {
		return root, nil
	}
	return values["policy"], nil
}

// fromFile is like FromNode, but also enforces the cluster's limit on a policy's size.
func fromFile(name string, root *yaml.Node) (*admitv1.Policy, admission.Policy, error) {
	t := newTree(root)
	if problem := Oversize(t.policy); problem != "" {
		t.problems = append(t.problems, Problem{Line: root.Line, Column: root.Column, Message: "the policy " + problem})
		return nil, admission.Policy{}, NewFileError(name, t.problems)
	}
	return t.validated(name, root)
}

// ParseYAML returns the one document of a file, with positions. The error is a
// *FileError.
func ParseYAML(name string, data []byte) (*yaml.Node, error) {
	root, err := input.Document(data)
	if e, ok := errors.AsType[*input.SyntaxError](err); ok {
		return nil, NewFileError(name, []Problem{{Line: e.Line, Column: e.Column, Message: e.Message}})
	}
	if root == nil {
		return nil, NewFileError(name, []Problem{{Line: 1, Column: 1, Message: "the file is empty"}})
	}
	return root, nil
}

// FromNode reads and validates a policy that is part of a larger file. The error is a *FileError that lists the
// problems found.
func FromNode(name string, root *yaml.Node) (*admitv1.Policy, admission.Policy, error) {
	return newTree(root).validated(name, root)
}

func (t *tree) validated(name string, root *yaml.Node) (*admitv1.Policy, admission.Policy, error) {
	if t.broken[root] || t.full() {
		return nil, admission.Policy{}, NewFileError(name, t.problems)
	}
	msg := t.policy
	core, violations := Validate(msg)
	for _, v := range violations {
		if t.full() {
			break
		}
		p := parsePath(v.Field)
		if t.mayBeFollowOnError(p.key) {
			continue
		}
		node := t.nearest(p.key)
		message := cmp.Or(t.missingFix(v.Field, p.key), v.Message)
		if t.isValueOf(node, p.key) && !strings.Contains(message, "found") {
			message += ", got " + Found(node)
		}
		t.problems = append(t.problems, Problem{Line: node.Line, Column: node.Column, Field: v.Field, Message: message})
	}
	if err := NewFileError(name, t.problems); err != nil {
		return nil, admission.Policy{}, err
	}
	return msg, core, nil
}
