package input

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v4"
)

func isJSON(data []byte) bool { return json.Valid(data) && utf8.Valid(data) }

// jsonParser builds YAML nodes from JSON. The YAML parser rejects some valid JSON,
// such as surrogate pairs.
type jsonParser struct {
	dec                  *json.Decoder
	data                 []byte
	offset, line, column int
}

func parseJSON(data []byte) (*yaml.Node, error) {
	p := &jsonParser{dec: json.NewDecoder(bytes.NewReader(data)), data: data, line: 1, column: 1}
	p.dec.UseNumber()
	return p.value()
}

// seek moves the position to the start of the next token.
func (p *jsonParser) seek() {
	end := len(p.data) - len(bytes.TrimLeft(p.data[p.dec.InputOffset():], " \t\r\n,:"))
	for _, r := range string(p.data[p.offset:end]) {
		p.column++
		if r == '\n' {
			p.line, p.column = p.line+1, 1
		}
	}
	p.offset = end
}

func (p *jsonParser) value() (*yaml.Node, error) {
	p.seek()
	node := &yaml.Node{Kind: yaml.ScalarNode, Line: p.line, Column: p.column}
	token, err := p.dec.Token()
	switch v := token.(type) {
	case string:
		node.Tag, node.Value, node.Style = "!!str", v, yaml.DoubleQuotedStyle
	case json.Number:
		node.Tag, node.Value = "!!int", v.String()
		if strings.ContainsAny(node.Value, ".eE") {
			node.Tag = "!!float"
		}
	case bool:
		node.Tag, node.Value = "!!bool", fmt.Sprint(v)
	case json.Delim:
		node.Kind, node.Tag = yaml.SequenceNode, "!!seq"
		if v == '{' {
			node.Kind, node.Tag = yaml.MappingNode, "!!map"
		}
		for p.dec.More() {
			child, err := p.value()
			if err != nil {
				return nil, err
			}
			node.Content = append(node.Content, child)
		}
		_, err = p.dec.Token()
	default:
		node.Tag, node.Value = "!!null", "null"
	}
	if err != nil {
		return nil, errorAt(node, "not valid JSON: %v", err)
	}
	return node, nil
}
