package envoyimport

import (
	"fmt"
	"math"
	"regexp"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v4"

	"github.com/admitd/admit/internal/input"
	"github.com/admitd/admit/internal/policy"
)

// The limits of one import.
const (
	// MaxFileBytes is the size limit of one file.
	MaxFileBytes = 2 << 20
	// MaxProblems is how many errors or findings are reported.
	MaxProblems = 100

	maxTotalBytes  = 16 << 20
	maxValues      = 1_000_000 // with aliases expanded
	maxDescriptors = 50_000
	maxDepth       = 32
	maxTextBytes   = 1024
)

// filePosition is a position in a file or in an entry of a ConfigMap.
type filePosition struct {
	file         string
	line, column int
}

func (p filePosition) finding(format string, args ...any) Finding {
	return Finding{File: p.file, Problem: policy.Problem{Line: p.line, Column: p.column, Message: fmt.Sprintf(format, args...)}}
}

func (p filePosition) String() string { return fmt.Sprintf("%s:%d:%d", p.file, p.line, p.column) }

// reader reads YAML as the reference service's YAML 1.1 decoder does, which differs
// from the way that policies are read.
type reader struct {
	report
	// file is the name of what is being read.
	file   string
	errors []Finding
	// stopped means that an import limit was reached, so reading stops and no more errors are
	// recorded.
	stopped                    bool
	bytes, values, descriptors int
	domains                    []*domain
}

func (r *reader) at(node *yaml.Node) filePosition {
	return filePosition{r.file, node.Line, node.Column}
}

func (r *reader) fail(at filePosition, format string, args ...any) {
	if r.stopped {
		return
	}
	if len(r.errors) == MaxProblems-1 {
		r.stop(at, "too many errors; the rest was not read")
		return
	}
	r.errors = append(r.errors, at.finding(format, args...))
}

func (r *reader) stop(at filePosition, format string, args ...any) {
	if !r.stopped {
		r.errors, r.stopped = append(r.errors, at.finding(format, args...)), true
	}
}

// resolve follows an alias, and counts the value so that aliases cannot multiply the work.
func (r *reader) resolve(node *yaml.Node) *yaml.Node {
	r.values++
	if r.values > maxValues {
		r.stop(r.at(node), "expected at most %d values with aliases expanded", maxValues)
	}
	if node.Kind == yaml.AliasNode {
		return node.Alias
	}
	return node
}

func (r *reader) tooDeep(node *yaml.Node, depth int) bool {
	if depth > maxDepth {
		r.stop(r.at(node), "expected at most %d levels of nesting; does an alias refer to itself?", maxDepth)
	}
	return r.stopped
}

func (r *reader) expected(node *yaml.Node, what string) {
	r.fail(r.at(node), "expected %s, got %.80s", what, policy.Found(node))
}

func isNull(node *yaml.Node) bool { return node.Tag == "!!null" }

type pair struct{ key, value *yaml.Node }

// pairs returns a mapping's pairs with merge keys expanded in place. A key can occur
// more than once; as in the reference service, the last one wins.
func (r *reader) pairs(node *yaml.Node, what string) []pair {
	return r.appendPairs(nil, node, what, 0)
}

func (r *reader) appendPairs(to []pair, node *yaml.Node, what string, depth int) []pair {
	if node.Kind != yaml.MappingNode {
		r.expected(node, what)
		return to
	}
	seen := map[string]bool{}
	for i := 0; i+1 < len(node.Content) && !r.tooDeep(node, depth); i += 2 {
		key, value := r.resolve(node.Content[i]), r.resolve(node.Content[i+1])
		switch {
		case key.Tag != "!!merge":
			if seen[key.Value] {
				r.note(r.at(key), "%.80q is given twice: as in envoyproxy/ratelimit, the earlier value has no effect", key.Value)
			}
			seen[key.Value] = true
			to = append(to, pair{key, value})
		case value.Kind == yaml.SequenceNode:
			merged := r.items(value, "")
			for j := len(merged) - 1; j >= 0; j-- { // the first of the list wins
				to = r.appendPairs(to, merged[j], "a mapping to merge", depth+1)
			}
		default:
			to = r.appendPairs(to, value, "a mapping to merge", depth+1)
		}
	}
	return to
}

func (r *reader) items(node *yaml.Node, what string) (items []*yaml.Node) {
	if node.Kind != yaml.SequenceNode && !isNull(node) {
		r.expected(node, what)
		return nil
	}
	for i := 0; i < len(node.Content) && !r.stopped; i++ {
		items = append(items, r.resolve(node.Content[i]))
	}
	return items
}

// text returns a scalar as it is written, so `value: 007` and `value: no` stay text.
func (r *reader) text(node *yaml.Node) (s string) {
	if len(node.Value) > maxTextBytes {
		r.fail(r.at(node), "expected at most %d bytes, got %d", maxTextBytes, len(node.Value))
	} else if node.Kind != yaml.ScalarNode || node.Decode(&s) != nil {
		r.expected(node, "a string")
	} else if strings.ContainsRune(s, utf8.RuneError) {
		r.fail(r.at(node), "%v", input.ErrDamagedText)
	}
	return s
}

func (r *reader) flag(node *yaml.Node) (b bool) {
	if node.Kind != yaml.ScalarNode || len(node.Value) > maxTextBytes || node.Decode(&b) != nil {
		r.expected(node, "true or false")
	}
	return b
}

var octal = regexp.MustCompile(`^\+?0[0-7_]+$`)

func (r *reader) number(node *yaml.Node) int64 {
	var n uint32
	if (node.Tag != "!!int" && !isNull(node)) || len(node.Value) > maxTextBytes || node.Decode(&n) != nil {
		r.expected(node, fmt.Sprintf("a whole number from 0 to %d", uint32(math.MaxUint32)))
	} else if n > 7 && octal.MatchString(node.Value) {
		r.note(r.at(node), "%s is octal, as in envoyproxy/ratelimit: the limit is %d", node.Value, n)
	}
	return int64(n)
}
