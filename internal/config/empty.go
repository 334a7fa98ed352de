package config

import (
	"fmt"
	"strings"

	"github.com/spf13/pflag"
)

// An empty value usually comes from an unset template variable or a list that was commented out. Where
// it would turn a protection off, it is an error: only leaving the setting out does that. backup_dir only
// warns, because the shipped service files set it and an empty override is how users turn it off.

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

// clearable is a string setting that may be empty, and records when it was given so.
type clearable struct {
	value   *string
	cleared *bool
}

func (c clearable) Type() string   { return "string" }
func (c clearable) String() string { return *c.value }

func (c clearable) Set(text string) error {
	*c.value, *c.cleared = text, text == ""
	return nil
}

// Warning returns what an operator should know of settings that are valid, or "".
func (c Config) Warning() string {
	if c.backupDirCleared {
		return "backup_dir is empty, so no scheduled backups are taken"
	}
	return ""
}
