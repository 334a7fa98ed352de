package policy

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v4"

	"github.com/admitd/admit/internal/input"
)

// Reader converts YAML nodes to values, and collects the problems with their positions.
// For an invalid node, its methods return a placeholder such as the smallest allowed
// value, so that reading continues and all problems are reported at once.
type Reader struct {
	Problems []Problem
	failed   map[*yaml.Node]bool
}

// Fail records a problem at a node. For a scalar, only the first problem is recorded.
func (r *Reader) Fail(node *yaml.Node, format string, args ...any) {
	if r.failed[node] {
		return
	}
	if r.failed == nil {
		r.failed = map[*yaml.Node]bool{}
	}
	r.failed[node] = node.Kind == yaml.ScalarNode
	r.Problems = append(r.Problems, Problem{Line: node.Line, Column: node.Column, Message: fmt.Sprintf(format, args...)})
}

// Pair is a key of a mapping with its value.
type Pair struct {
	Key   *yaml.Node
	Value *yaml.Node
}

// Pairs returns a mapping's pairs. It reports and drops those whose key is not a scalar, or repeats
// an earlier key.
func (r *Reader) Pairs(node *yaml.Node, what string) []Pair {
	if node.Kind != yaml.MappingNode {
		r.Fail(node, "expected %s, got %s", what, Found(node))
		return nil
	}
	var out []Pair
	given := map[string]bool{}
	for i := 0; i+1 < len(node.Content); i += 2 {
		key, value := node.Content[i], node.Content[i+1]
		switch {
		case key.Kind != yaml.ScalarNode:
			r.Fail(key, "expected a name as key, got %s", Found(key))
		case given[key.Value]:
			r.Fail(key, "%s is given twice", key.Value)
		default:
			given[key.Value] = true
			out = append(out, Pair{key, value})
		}
	}
	return out
}

// Known is like Pairs, but reports and drops the pairs whose key is not in names. kind
// is the word for a key in the error message.
func (r *Reader) Known(node *yaml.Node, what, kind string, names []string) []Pair {
	pairs := r.Pairs(node, what)
	return slices.DeleteFunc(pairs, func(p Pair) bool {
		if slices.Contains(names, p.Key.Value) {
			return false
		}
		message, _ := Unknown(kind, p.Key.Value, names)
		r.Fail(p.Key, "%s", message)
		return true
	})
}

// Items returns the nodes of a list.
func (r *Reader) Items(node *yaml.Node, what string) []*yaml.Node {
	if node.Kind != yaml.SequenceNode {
		r.Fail(node, "expected %s, got %s", what, Found(node))
		return nil
	}
	return node.Content
}

// Text returns a scalar's text unchanged.
func (r *Reader) Text(node *yaml.Node) string {
	if node.Kind != yaml.ScalarNode || node.Tag == "!!null" {
		r.Fail(node, "expected a string, got %s", Found(node))
		return ""
	}
	return node.Value
}

// Word returns the element of names that the scalar matches in any letter case, or else
// the scalar's text.
func (r *Reader) Word(node *yaml.Node, names ...string) string {
	if name, err := input.Enum(node.Value, names...); err == nil {
		return name
	}
	return r.Text(node)
}

// Texts returns a list of scalars.
func (r *Reader) Texts(node *yaml.Node) []string {
	out := []string{}
	for _, item := range r.Items(node, "a list of names") {
		out = append(out, r.Text(item))
	}
	return out
}

// Number returns a whole number within bounds.
func (r *Reader) Number(node *yaml.Node, least, most int64) int64 {
	n, err := input.Decimal(node.Value)
	if node.Kind != yaml.ScalarNode || err != nil || n < least || n > most {
		r.Fail(node, "expected a whole number from %d to %d, got %s%s", least, most, Found(node), cause(err))
		return least
	}
	return n
}

// Duration returns a duration within bounds.
func (r *Reader) Duration(node *yaml.Node, least, most time.Duration) time.Duration {
	d, err := input.Duration(node.Value)
	if node.Kind != yaml.ScalarNode || err != nil || d < least || d > most {
		r.Fail(node, "expected a duration from %s to %s, got %s", Short(least), Short(most), Found(node))
		return least
	}
	return d
}

// Flag returns a boolean.
func (r *Reader) Flag(node *yaml.Node) bool {
	b, err := input.Bool(node.Value)
	if err != nil {
		r.Fail(node, "expected true or false, got %s", Found(node))
		return false
	}
	return b
}

// Short writes a duration without the zero units at its end: 1h instead of
// 1h0m0s.
func Short(d time.Duration) string {
	s := d.String()
	if strings.HasSuffix(s, "m0s") {
		s = strings.TrimSuffix(s, "0s")
	}
	if strings.HasSuffix(s, "h0m") {
		s = strings.TrimSuffix(s, "0m")
	}
	return s
}

// Real returns a decimal number within bounds.
func (r *Reader) Real(node *yaml.Node, least, most float64) float64 {
	x, err := strconv.ParseFloat(node.Value, 64)
	if node.Kind != yaml.ScalarNode || err != nil || !(least <= x && x <= most) {
		r.Fail(node, "expected a number from %g to %g, got %s", least, most, Found(node))
		return least
	}
	// 1.500 is ambiguous only where 1500 is allowed too.
	if _, err := input.Decimal(node.Value); cause(err) != "" && x*1000 <= most {
		r.Fail(node, "%s is ambiguous: write %g or %.0f", Found(node), x, x*1000)
	}
	return x
}
