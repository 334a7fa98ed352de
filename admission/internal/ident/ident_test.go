package ident

import (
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
