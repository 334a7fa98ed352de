package config

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"
	"go.yaml.in/yaml/v3"

	"github.com/admitd/admit/internal/input"
)

// An empty value usually comes from an unset template variable or a list that was commented out. Where
// it would turn a protection off, it is an error: only leaving the setting out does that. Where a release
// has accepted it, as an override that turns a feature off, it is a warning. So is every other key of a
// file that has no value.

const emptyEffect = "empty-effect"

// refuseEmpty marks settings, each with what an empty value would do.
func refuseEmpty(flags *pflag.FlagSet, effects map[string]string) {
	for name, effect := range effects {
		flags.Lookup(name).Annotations = map[string][]string{emptyEffect: {effect}}
	}
}

// checkEmpty returns an error if the setting is marked and text has no value.
func checkEmpty(flag *pflag.Flag, text string) error {
	if effect := flag.Annotations[emptyEffect]; effect != nil && strings.Trim(text, ", \t\r\n") == "" {
		return fmt.Errorf("is empty, which would %s; give it a value, or leave the setting out", effect[0])
	}
	return nil
}

// emptied has a warning for each setting that was given an empty value and may have one.
type emptied struct{ warnings []string }

// Warnings returns what an operator should know of settings that are valid.
func (e emptied) Warnings() []string { return e.warnings }

// warnIfEmpty watches string settings, each with the result of an empty value. prefix is their place in the file.
func (e *emptied) warnIfEmpty(flags *pflag.FlagSet, prefix string, results map[string]string) {
	for name, result := range results {
		flag := flags.Lookup(name)
		flag.Value = clearable{flag.Value, e, prefix + strings.ReplaceAll(name, "-", "_") + " is empty, so " + result}
	}
}

// emptyKeyWarner is the configuration of any program, since each embeds emptied.
type emptyKeyWarner interface {
	warnOfEmptyKeys(path string, node *yaml.Node)
}

// warnOfEmptyKeys warns of each empty value at or below path that has no warning of its own.
// A quoted "" counts only below the top level, where it cannot be meant to turn a default off.
func (e *emptied) warnOfEmptyKeys(path string, node *yaml.Node) {
	switch {
	case node.Kind == yaml.MappingNode:
		for pair := range slices.Chunk(node.Content, 2) {
			e.warnOfEmptyKeys(path+"."+pair[0].Value, pair[1])
		}
	case node.Kind == yaml.SequenceNode:
		for i, item := range node.Content {
			e.warnOfEmptyKeys(fmt.Sprintf("%s[%d]", path, i), item)
		}
	case len(e.warnings) >= input.MaxErrors:
	case node.Tag == "!!null", node.Value == "" && strings.Contains(path, "."):
		start := path + " is empty, so "
		if !slices.ContainsFunc(e.warnings, func(w string) bool { return strings.HasPrefix(w, start) }) {
			e.warnings = append(e.warnings, start+"it counts as not set; give it a value, or leave it out")
		}
	}
}

// clearable keeps its warning for as long as the last value that it was given is empty.
type clearable struct {
	pflag.Value
	into    *emptied
	warning string
}

func (c clearable) Set(text string) error {
	c.into.warnings = slices.DeleteFunc(c.into.warnings, func(w string) bool { return w == c.warning })
	if text == "" {
		c.into.warnings = append(c.into.warnings, c.warning)
	}
	return c.Value.Set(text)
}
