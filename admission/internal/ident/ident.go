// Package ident defines which names and identifiers are valid. The rules are part of the
// replicated behaviour, so changing one needs a new feature level.
package ident

import (
	"sort"
	"strconv"
	"strings"
	"unicode/utf8"
)

// The longest name and identifier, in bytes.
const (
	MaxName   = 64
	MaxLength = 128
)

// Punctuation is the ASCII characters that an identifier may contain besides letters and digits.
const Punctuation = "._:/-@+|="

// Rule describes a valid identifier, for error messages.
const Rule = "1 to 128 bytes of letters, digits and " + Punctuation

// Valid reports whether s is a valid identifier, such as a failure code. At feature levels 2 to 10, it is also the
// rule for each Kind.
func Valid(s string) bool {
	return s != "" && len(s) <= MaxLength && !strings.ContainsFunc(s, func(r rune) bool { return !ValidRune(r) })
}

// ValidRune reports whether an identifier may contain r.
func ValidRune(r rune) bool {
	if 0 <= r && r < utf8.RuneSelf {
		return isNameByte(byte(r)) || strings.ContainsRune(Punctuation, r)
	}
	i := sort.Search(len(idRanges), func(i int) bool { return r <= idRanges[i][1] })
	return i < len(idRanges) && r >= idRanges[i][0]
}

// Kind is a kind of name that callers choose. It has the rule from feature level 11, which accepts every identifier.
type Kind uint8

// The kinds.
const (
	// Tenant is wide enough for an email address. It has no space, which separates it from a key, and no wildcard.
	Tenant Kind = iota
	JobKey
	// Label is a lock key, dedupe key, route or group.
	Label
	// Code is an identifier, such as a failure code.
	Code
)

// MaxTenant is the longest tenant in bytes, which is that of an email address.
const MaxTenant = 254

const (
	maxJobKey         = 512
	tenantPunctuation = Punctuation + "'&#%!~"
)

// MaxBytes returns the length of the longest name.
func (k Kind) MaxBytes() int {
	return [...]int{Tenant: MaxTenant, JobKey: maxJobKey, Label: MaxLength, Code: MaxLength}[k]
}

// Allows reports whether a name may contain r.
func (k Kind) Allows(r rune) bool {
	switch k {
	case Tenant:
		return ValidRune(r) || strings.ContainsRune(tenantPunctuation, r)
	case JobKey, Label:
		return (' ' <= r && r <= '~') || ValidRune(r)
	default:
		return ValidRune(r)
	}
}

// Valid reports whether s is a valid name.
func (k Kind) Valid(s string) bool {
	return s != "" && len(s) <= k.MaxBytes() && !strings.ContainsFunc(s, func(r rune) bool { return !k.Allows(r) })
}

// Symbols describes what a name may contain besides letters and digits, for error messages.
func (k Kind) Symbols() string {
	const ascii = "ASCII punctuation or spaces"
	return [...]string{Tenant: tenantPunctuation, JobKey: ascii, Label: ascii, Code: Punctuation}[k]
}

// Rule describes a valid name, for error messages.
func (k Kind) Rule() string {
	return "1 to " + strconv.Itoa(k.MaxBytes()) + " bytes of letters, digits and " + k.Symbols()
}

// ValidBasic is the rule for identifiers at level 1, and at every level for a policy's categories
// and the literal text of its Envoy tenant templates.
func ValidBasic(s string) bool {
	return s != "" && len(s) <= MaxLength && every(s, func(b byte) bool { return isNameByte(b) || b == ':' || b == '/' })
}

// ValidName reports whether s can name a pool, lane, bucket or another part of a policy.
func ValidName(s string) bool { return s != "" && len(s) <= MaxName && every(s, isNameByte) }

func isNameByte(b byte) bool {
	return ('a' <= b && b <= 'z') || ('A' <= b && b <= 'Z') || ('0' <= b && b <= '9') || b == '.' || b == '_' || b == '-'
}

func every(s string, ok func(byte) bool) bool {
	for i := range len(s) {
		if !ok(s[i]) {
			return false
		}
	}
	return true
}
