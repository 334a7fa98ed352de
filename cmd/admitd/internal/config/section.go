package config

import (
	"errors"
	"fmt"

	"github.com/spf13/pflag"
	"go.yaml.in/yaml/v4"
)

// section is a setting whose value is a mapping or a list of mappings, such as routes. Only a file
// can set it. Errors from decode include their own line numbers.
type section interface{ decode(*yaml.Node) error }

// sectionValue adapts a section to pflag.Value, so that it can be in the flag set into which a file
// is decoded.
type sectionValue struct{ section }

func (sectionValue) Type() string     { return "section" }
func (sectionValue) String() string   { return "" }
func (sectionValue) Set(string) error { return errors.New("can only be set in the configuration file") }

func bindSection(f *pflag.FlagSet, name string, s section) { f.Var(sectionValue{s}, name, "") }

func sectionOf(flag *pflag.Flag) section {
	value, _ := flag.Value.(sectionValue)
	return value.section
}

// decodeList decodes a list of mappings and appends the items to into. Each item starts as a copy
// of initial, and flags binds its keys.
func decodeList[T any](node *yaml.Node, into *[]T, flags func(*T) *pflag.FlagSet, initial T) error {
	if node.Kind != yaml.SequenceNode {
		return fmt.Errorf("line %d: expected a list", node.Line)
	}
	for _, item := range node.Content {
		value := initial
		if err := decodeMapping(item, flags(&value)); err != nil {
			return err
		}
		*into = append(*into, value)
	}
	return nil
}
