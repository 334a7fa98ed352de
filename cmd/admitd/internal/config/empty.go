package config

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"
	"go.yaml.in/yaml/v4"

	"github.com/admitd/admit/internal/input"
)

// emptyEffect is the flag annotation that marks a setting which must not be empty. Its value says what an empty
// setting would do.
//
// An empty value usually comes from an unset template variable or a list that was commented out. It is an error if
// it would turn a protection off: to do that, the setting must be left out. It is only a warning (see warnIfEmpty)
// where it turns a feature off, so that existing configurations still load. Any other key without a value in a
// file is usually a warning too, but `data` is an error (see set).
const emptyEffect = "empty-effect"

// refuseEmpty makes an empty value of some settings an error. effects maps each flag name to the text that
// completes "is empty, which would ...".
func refuseEmpty(flags *pflag.FlagSet, effects map[string]string) {
	for name, effect := range effects {
		flags.Lookup(name).Annotations = map[string][]string{emptyEffect: {effect}}
	}
}

// checkEmpty returns an error if refuseEmpty has marked the flag, and text is empty or has only commas and
// whitespace.
func checkEmpty(flag *pflag.Flag, text string) error {
	if effect := flag.Annotations[emptyEffect]; effect != nil && strings.Trim(text, ", \t\r\n") == "" {
		return fmt.Errorf("is empty, which would %s; give it a value, or leave the setting out", effect[0])
	}
	return nil
}

// emptied collects configuration warnings, mostly about settings that were given an empty value. Config, Sidecar
// and Proxy embed it.
type emptied struct{ warnings []string }

// Warnings returns messages about settings that are valid but may be mistakes.
func (e emptied) Warnings() []string { return e.warnings }

// warnIfEmpty makes an empty value of some string settings a warning. results maps each flag name to the text
// that completes "is empty, so ...". prefix is the settings' path in the file, such as "routes[0].".
func (e *emptied) warnIfEmpty(flags *pflag.FlagSet, prefix string, results map[string]string) {
	for name, result := range results {
		flag := flags.Lookup(name)
		flag.Value = clearable{flag.Value, e, prefix + strings.ReplaceAll(name, "-", "_") + " is empty, so " + result}
	}
}

// emptyKeyWarner is implemented by Config, Sidecar and Proxy, which all embed emptied.
type emptyKeyWarner interface {
	warnOfEmptyKeys(path string, node *yaml.Node)
}

// warnOfEmptyKeys adds a warning for each empty value at or below path, unless that key already has a warning. A
// quoted "" is not reported at the top level, where it may be meant to turn a default off. It stops adding
// at input.MaxErrors warnings.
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

// clearable is a flag value that adds a warning when it is set to "", and removes the warning if a later source
// sets it to something else.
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
