package config

import (
	"fmt"
	"strings"

	"github.com/spf13/pflag"
)

// An empty value usually comes from an unset template variable or a list that was commented out. Where
// it would turn a protection off, it is an error: only leaving the setting out does that.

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
