package input

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v4"

	"github.com/admitd/admit/internal/textfile"
)

// Limits of one YAML or JSON document.
const (
	maxDepth       = 100
	maxKeyBytes    = 1024
	maxAliasValues = 200_000
	maxAliasBytes  = 4 << 20
)

// SyntaxError is an error at a position in a file. Line and Column start at 1.
type SyntaxError struct {
	Line, Column int
	Message      string
}

func (e *SyntaxError) Error() string { return fmt.Sprintf("line %d: %s", e.Line, e.Message) }

func errorAt(node *yaml.Node, format string, args ...any) *SyntaxError {
	return &SyntaxError{node.Line, node.Column, fmt.Sprintf(format, args...)}
}

// Document parses a YAML or JSON file with one document, and returns nil if it has
// none. Aliases and merge keys are expanded. The top-level keys $schema and x-*,
// which hold editor hints and anchors, are dropped. The error is a *SyntaxError.
func Document(data []byte) (*yaml.Node, error) {
	text, _, _ := textfile.Lines(bytes.NewReader(data)) // reading from memory cannot fail
	data, _ = io.ReadAll(text)
	root, err := parse(data)
	if root == nil || err != nil {
		return nil, err
	}
	if root, err = new(expander).expand(root, nil, 1); err != nil {
		return nil, err
	}
	if root.Kind == yaml.MappingNode {
		var kept []*yaml.Node
		for pair := range slices.Chunk(root.Content, 2) {
			if key := pair[0].Value; key != "$schema" && !strings.HasPrefix(key, "x-") {
				kept = append(kept, pair...)
			}
		}
		root.Content = kept
	}
	return root, nil
}

func parse(data []byte) (root *yaml.Node, _ error) {
	if isJSON(data) {
		return parseJSON(data)
	}
	for doc, err := range Documents(data) {
		switch {
		case err != nil:
			return nil, err
		case doc.Content[0].Tag == "!!null" && doc.Content[0].Value == "": // only --- and comments
		case root != nil:
			return nil, errorAt(doc, "expected the end of the file, got another document")
		default:
			root = doc.Content[0]
		}
	}
	return root, nil
}

// expander expands YAML aliases. It counts the values and bytes that they add, to
// enforce the limits.
type expander struct{ values, bytes int }

// expand returns node without aliases and merge keys. alias is the outermost alias being expanded,
// or nil. Nodes reached through an alias are copied, because callers key maps by node pointer, so
// each use needs a node of its own.
func (e *expander) expand(node, alias *yaml.Node, depth int) (*yaml.Node, error) {
	if depth > maxDepth {
		return nil, errorAt(node, "expected at most %d levels of nesting", maxDepth)
	}
	if node.Kind == yaml.AliasNode {
		if alias == nil {
			alias = node
		}
		out, err := e.expand(node.Alias, alias, depth)
		if err == nil {
			out.Line, out.Column = node.Line, node.Column
		}
		return out, err
	}
	if strings.ContainsRune(node.Value, utf8.RuneError) {
		return nil, errorAt(node, "%v", ErrDamagedText)
	}
	if alias != nil {
		e.values, e.bytes = e.values+1, e.bytes+len(node.Value)
		if e.values > maxAliasValues || e.bytes > maxAliasBytes {
			return nil, errorAt(alias, "expected aliases to add at most %d values and %d bytes", maxAliasValues, maxAliasBytes)
		}
		node = new(*node)
		node.Content = slices.Clone(node.Content)
	}
	for i, child := range node.Content {
		child, err := e.expand(child, alias, depth+1)
		if err != nil {
			return nil, err
		}
		if node.Kind == yaml.MappingNode && i%2 == 0 && len(child.Value) > maxKeyBytes {
			return nil, errorAt(child, "expected a key of at most %d bytes, got %d", maxKeyBytes, len(child.Value))
		}
		node.Content[i] = child
	}
	if node.Kind == yaml.MappingNode && slices.ContainsFunc(node.Content, isMerge) {
		return node, merge(node)
	}
	return node, nil
}

func isMerge(key *yaml.Node) bool { return key.Tag == "!!merge" }

// merge replaces a mapping's << key with the pairs of the mappings that it refers to.
// The mapping's own keys take precedence, then those of earlier sources.
func merge(node *yaml.Node) error {
	var pairs, sources []*yaml.Node
	given := map[string]bool{}
	for pair := range slices.Chunk(node.Content, 2) {
		switch {
		case !isMerge(pair[0]):
			pairs, given[pair[0].Value] = append(pairs, pair...), true
		case sources != nil:
			return errorAt(pair[0], "<< is given twice; use a list such as <<: [*a, *b]")
		case pair[1].Kind == yaml.SequenceNode:
			sources = pair[1].Content
		default:
			sources = pair[1:]
		}
	}
	for _, source := range sources {
		if source.Kind != yaml.MappingNode {
			return errorAt(source, "expected a mapping to merge, such as <<: *defaults")
		}
		start := len(pairs)
		for pair := range slices.Chunk(source.Content, 2) {
			if !given[pair[0].Value] {
				pairs = append(pairs, pair...)
			}
		}
		// Mark the keys only now, so that a key repeated within one source is kept and
		// reported as a duplicate later.
		for pair := range slices.Chunk(pairs[start:], 2) {
			given[pair[0].Value] = true
		}
	}
	node.Content = pairs
	return nil
}
