package envoyimport

import (
	"crypto/sha256"
	"fmt"
	"strings"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

const maxNameBytes = 64

// names is a set of pool, rule or bucket names that are in use.
type names map[string]bool

func isName(s string) bool { return len(s) <= maxNameBytes && nameCharacters(s) == s }

func nameCharacters(s string) string {
	return strings.Map(func(c rune) rune {
		if ('a' <= c && c <= 'z') || ('A' <= c && c <= 'Z') || ('0' <= c && c <= '9') || strings.ContainsRune("._-", c) {
			return c
		}
		return '-'
	}, s)
}

// uniqueName returns a valid, unused name that resembles like, and marks it as used. If the name has to change,
// its suffix is a hash of identity, not a serial number. The cluster stores rate limit counts by name, so a rule
// must get the same name in every import.
func (used names) uniqueName(like, identity string) string {
	name := like
	for salt := 0; !isName(name) || used[name]; salt++ {
		sum := sha256.Sum256(fmt.Append(nil, salt, identity))
		suffix := fmt.Sprintf("-%x", sum[:3])
		name = nameCharacters(like)
		name = name[:min(len(name), maxNameBytes-len(suffix))] + suffix
	}
	used[name] = true
	return name
}

// nameRules replaces each rule's preferred name with a valid and unique one. If several rules
// prefer the same name, none gets it, so that their order does not matter.
func nameRules(rules []*admitv1.EnvoyRule) {
	used, asked := names{}, map[string]int{}
	for _, r := range rules {
		asked[r.Name]++
		used[r.Name] = asked[r.Name] > 1
	}
	for _, r := range rules {
		var identity []byte
		for _, e := range r.Entries {
			identity = fmt.Appendf(identity, "%q%q", e.Key, e.Value)
		}
		r.Name = used.uniqueName(r.Name, string(identity))
	}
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
