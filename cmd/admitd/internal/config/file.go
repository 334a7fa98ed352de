package config

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"
	"go.yaml.in/yaml/v4"

	"github.com/admitd/admit/internal/input"
)

const maxFileBytes = 256 << 10

// decode parses a YAML file and sets the flag that corresponds to each key, so that files and flags parse values in
// the same way. It returns the top-level nodes, alternating between key and value.
func decode(data []byte, flags *pflag.FlagSet) ([]*yaml.Node, error) {
	root, err := input.Document(data)
	if root == nil || root.Tag == "!!null" {
		return nil, err
	}
	if root.Kind != yaml.MappingNode {
		return nil, fmt.Errorf("line %d: expected settings such as log_level: info", root.Line)
	}
	return root.Content, decodeMapping(root, flags)
}

func decodeMapping(root *yaml.Node, flags *pflag.FlagSet) error {
	if root.Kind != yaml.MappingNode {
		return fmt.Errorf("line %d: expected a mapping, such as {key: value}", root.Line)
	}
	var wrong []string
	given := map[string]bool{}
	for pair := range slices.Chunk(root.Content, 2) {
		key := pair[0].Value
		var problem string
		if flag := flags.Lookup(strings.ReplaceAll(key, "_", "-")); flag == nil || strings.Contains(key, "-") {
			problem = "unknown key " + strings.Trim(fmt.Sprintf("%.60q", key), `"`)
		} else if given[key] {
			problem = key + " is given twice"
		} else if s := sectionOf(flag); s != nil {
			if pair[1].Tag == "!!null" {
				if err := checkEmpty(flag, ""); err != nil {
					problem = fmt.Sprintf("%s: %v", key, err)
				}
			} else if err := s.decode(pair[1]); err != nil {
				wrong = append(wrong, err.Error())
			}
		} else if err := set(flag, pair[1]); err != nil {
			problem = fmt.Sprintf("%s: %v", key, err)
		}
		given[key] = true
		if problem == "" {
			continue
		}
		if len(wrong) == input.MaxErrors {
			wrong = append(wrong, fmt.Sprintf("only the first %d problems are shown", input.MaxErrors))
			break
		}
		wrong = append(wrong, fmt.Sprintf("line %d: %s", pair[0].Line, problem))
	}
	if wrong != nil {
		return errors.New(strings.Join(wrong, "; "))
	}
	return nil
}

// set sets a flag from a YAML node. If the node is null and the setting may be empty, it clears a list and leaves
// any other setting's default in place.
func set(flag *pflag.Flag, node *yaml.Node) error {
	_, isList := flag.Value.(*addresses)
	items := []*yaml.Node{node}
	if isList && node.Kind == yaml.SequenceNode {
		items = node.Content
	}
	var texts []string
	for _, item := range items {
		if item.Kind != yaml.ScalarNode {
			return errors.New("expected a single value, got a list or a mapping")
		}
		if item.Tag != "!!null" {
			texts = append(texts, item.Value)
		}
	}
	if texts == nil && flag.Name == "data" { // falling back to the default directory could bootstrap a new cluster
		return errors.New("expected a directory, got nothing; remove the key to use the default")
	}
	text := strings.Join(texts, ",")
	err := checkEmpty(flag, text)
	if emptyByDefault := flag.Value.Type() == "string" && flag.DefValue == ""; err != nil || (texts == nil && !isList && !emptyByDefault) {
		return err
	}
	switch flag.Value.Type() {
	case "int":
		_, err = input.Int(text) // reject 010, which is octal in YAML but which most flags would read as ten
	case "float64":
		if flag.Value.Set(text) != nil {
			err = errors.New("expected a number such as 0.5")
		}
	}
	if err == nil {
		err = flag.Value.Set(text)
	}
	if err != nil {
		return fmt.Errorf("%w, got %.60q", err, text)
	}
	return nil
}
