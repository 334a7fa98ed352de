package envoyimport

import (
	"cmp"
	"strings"
)

// breadth is how much of a key's values a descriptor takes: one, some or all.
func (d *configured) breadth() int {
	switch {
	case d.value == "":
		return 2
	case strings.Contains(d.value, "*"):
		return 1
	}
	return 0
}

// pattern returns the values that a descriptor takes, as a rule has them.
func (d *configured) pattern() string { return cmp.Or(d.value, "*") }

// covers reports whether d takes every entry that o takes.
func (d *configured) covers(o *configured) bool {
	return d.key == o.key && matches(d.pattern(), o.pattern())
}

// matches reports whether a pattern takes a text. Only a `*` of the pattern takes one of
// the text, so the text can be a pattern too.
func matches(pattern, text string) bool {
	part, pattern, open := strings.Cut(pattern, "*")
	text, found := strings.CutPrefix(text, part)
	if !open {
		return found && text == ""
	}
	for found {
		if part, pattern, open = strings.Cut(pattern, "*"); !open {
			return strings.HasSuffix(text, part)
		}
		_, text, found = strings.Cut(text, part)
	}
	return false
}

// overlap reports whether some value matches both a and b, which has a `*`.
func overlap(a, b string) bool {
	if !strings.Contains(a, "*") {
		return matches(b, a)
	}
	headA, headB := a[:strings.Index(a, "*")], b[:strings.Index(b, "*")]
	tailA, tailB := a[strings.LastIndex(a, "*")+1:], b[strings.LastIndex(b, "*")+1:]
	return (strings.HasPrefix(headA, headB) || strings.HasPrefix(headB, headA)) &&
		(strings.HasSuffix(tailA, tailB) || strings.HasSuffix(tailB, tailA))
}
