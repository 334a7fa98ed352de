package config

import (
	"reflect"
	"strings"
	"testing"

	"github.com/spf13/pflag"
)

func TestFlagSpellings(t *testing.T) {
	for args, set := range map[string]func(*Config){
		"--profiles":                 func(c *Config) { c.Profiles = true },
		"--profiles true":            func(c *Config) { c.Profiles = true },
		"--profiles=true":            func(c *Config) { c.Profiles = true },
		"--profiles T --data d":      func(c *Config) { c.Profiles, c.Data = true, "d" },
		"--profiles --data d":        func(c *Config) { c.Profiles, c.Data = true, "d" },
		"--profiles false":           func(c *Config) { c.Profiles = false },
		"--profiles 1 --profiles 0":  func(c *Config) { c.Profiles = false },
		"--data --profiles":          func(c *Config) { c.Data = "--profiles" },
		"--bootstrap-expect 010":     func(c *Config) { c.BootstrapExpect = 10 },
		"--join a --join b,,c,":      func(c *Config) { c.Join = []string{"b", "c"} },
		"--traces-ratio 0.123456789": func(c *Config) { c.TracesRatio = 0.123456789 },
	} {
		flags := pflag.NewFlagSet("", pflag.ContinueOnError)
		AddFlags(flags)
		if err := flags.Parse(NormalizeArgs(flags, strings.Fields(args))); err != nil || flags.NArg() > 0 {
			t.Errorf("%s: error %v, unused arguments %q", args, err, flags.Args())
		}
		want := DefaultConfig()
		set(&want)
		if got, err := Load("", noEnv, flags); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v, %v, want %+v", args, got, err, want)
		}
	}
}

func TestEveryKeyHasAFlag(t *testing.T) {
	checkFlags(t, nodeForm)
	checkFlags(t, sidecarForm)
}

// checkFlags checks that each field is set by the flag named after its YAML key.
func checkFlags[C any](t *testing.T, f form[C]) {
	t.Helper()
	for _, field := range reflect.VisibleFields(reflect.TypeFor[C]()) {
		if !field.IsExported() {
			continue
		}
		var cfg C
		name, value := strings.ReplaceAll(field.Tag.Get("yaml"), "_", "-"), "1"
		if field.Type.Name() == "Duration" {
			value = "1s"
		}
		if err := f.flags(&cfg).Set(name, value); err != nil || reflect.ValueOf(cfg).FieldByIndex(field.Index).IsZero() {
			t.Errorf("--%s does not set %T.%s: %v", name, cfg, field.Name, err)
		}
	}
}
