package envoyimport

import (
	"fmt"
	"strings"
)

const maxNameBytes = 64

// names are those in use, of pools, rules or buckets.
type names map[string]bool

func isName(s string) bool { return len(s) <= maxNameBytes && nameCharacters(s) == s }

func nameCharacters(s string) string {
	return strings.Map(func(c rune) rune {
		if 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' || strings.ContainsRune("._-", c) {
			return c
		}
		return '-'
	}, s)
}

// like returns a valid, unused name that resembles the given one.
func (used names) like(like string) string {
	like = nameCharacters(like)
	name := like[:min(len(like), maxNameBytes)]
	for n := 2; used[name]; n++ {
		suffix := fmt.Sprintf("-%d", n)
		name = like[:min(len(like), maxNameBytes-len(suffix))] + suffix
	}
	used[name] = true
	return name
}

// pathName names a rule by the keys and values that lead to it.
func pathName(path []*configured) string {
	var parts []string
	for _, d := range path {
		part := d.key
		if d.value != "" {
			part += "_" + strings.TrimSuffix(d.value, "*")
		}
		parts = append(parts, part)
	}
	return strings.Join(parts, ".")
}
