package config

import (
	"strings"

	"github.com/spf13/pflag"
)

// addresses is a list flag. Unlike pflag's, it also splits at spaces, and a later value
// replaces an earlier one.
type addresses []string

func (a *addresses) Type() string   { return "addresses" }
func (a *addresses) String() string { return strings.Join(*a, ",") }

func (a *addresses) Set(v string) error {
	*a = strings.FieldsFunc(v, func(r rune) bool { return r == ',' || r == ' ' })
	return nil
}

// NormalizeArgs rewrites "--profiles VALUE" to "--profiles=VALUE". Both spellings are
// supported, but pflag never takes a boolean's value from the next argument.
func NormalizeArgs(flags *pflag.FlagSet, args []string) []string {
	out := make([]string, 0, len(args))
	for len(args) > 1 && args[0] != "--" {
		name, long := strings.CutPrefix(args[0], "--")
		switch flag := flags.Lookup(name); {
		case args[0] == "--profiles" && !strings.HasPrefix(args[1], "-"):
			out, args = append(out, args[0]+"="+args[1]), args[2:]
		case long && flag != nil && flag.NoOptDefVal == "": // the next argument is its value
			out, args = append(out, args[:2]...), args[2:]
		default:
			out, args = append(out, args[0]), args[1:]
		}
	}
	return append(out, args...)
}
