package ident

import (
	"slices"
	"strings"
	"testing"
	"unicode"
)

func TestValid(t *testing.T) {
	for _, id := range []string{
		"aZ09._:/-", "ana+news@example.com", "auth0|5f7c", "q+/8Zg==", "müller", "mu\u0308ller",
		"株式会社〇", "हिन्दी", "น้ำ", "شركة٣", "한국", "𠮷田", strings.Repeat("ü", 64),
	} {
		if !Valid(id) {
			t.Errorf("%q is invalid", id)
		}
	}
	for _, id := range []string{
		"", "a b", "a\x00", "a\n", "\x1b", "\x7f", "\u0085", "\u00a0", "\u00ad", "\u034f", "\u061c", "\u200b", "\u200d",
		"\u2028", "\u202e", "\u2066", "\u3164", "\ufe0f", "\ufeff", "\U000e0041", "\ue000", "\xff", "\xc3",
		"<", `"`, "a,b", "€", "🙂", strings.Repeat("ü", 64) + "a",
	} {
		if Valid(id) {
			t.Errorf("%q is valid", id)
		}
	}
}

func TestEachKindHasItsOwnRule(t *testing.T) {
	all, keys := []Kind{Tenant, JobKey, Label, Code}, []Kind{JobKey, Label}
	for name, kinds := range map[string][]Kind{
		"ana+news@example.com": all, "株式会社": all, "o'brien@example.com": all[:3], "r&d_x.com#EXT#@example.com": all[:3],
		"a b": keys, "*": keys, "${tenant}": keys, "rss?q=caf%C3%A9&lang[]=fr": keys, "\"<\\`,;~": keys,
		strings.Repeat("x", 128): all, strings.Repeat("x", 129): all[:2], strings.Repeat("x", 254): all[:2],
		strings.Repeat("x", 255): {JobKey}, strings.Repeat("ü", 256): {JobKey}, strings.Repeat("x", 513): nil,
		"": nil, "a\x00": nil, "a\t": nil, "\x1f": nil, "\x7f": nil, "\u00a0": nil, "\u202e": nil, "\xff": nil, "🙂": nil,
	} {
		for _, k := range all {
			if got := k.Valid(name); got != slices.Contains(kinds, k) {
				t.Errorf("kind %d: Valid(%q) = %v", k, name, got)
			}
		}
	}
}

func TestIDRangesMatchUnicode15(t *testing.T) {
	const blanks = "\U00013441\U00013442\U00016fe4" // invisible, but not default-ignorable
	for r := rune(unicode.MaxASCII + 1); r <= unicode.MaxRune; r++ {
		visible := unicode.In(r, unicode.L, unicode.Mn, unicode.Mc, unicode.Nd, unicode.Nl) &&
			!unicode.In(r, unicode.Other_Default_Ignorable_Code_Point, unicode.Variation_Selector) && !strings.ContainsRune(blanks, r)
		// Later versions of Unicode add letters.
		if got := ValidRune(r); got != visible && (got || unicode.Version == "15.0.0") {
			t.Fatalf("ValidRune(%U) = %v", r, got)
		}
	}
}
