package envoyimport

import (
	"cmp"
	"strings"
)

// breadth ranks how many values of its key a descriptor matches: 0 for one, 1 for a pattern, 2 for
// all.
func (d *configured) breadth() int {
	switch {
	case d.value == "":
		return 2
	case strings.Contains(d.value, "*"):
		return 1
	}
	return 0
}

// pattern returns the descriptor's value in a rule's syntax, where "*" matches any value.
func (d *configured) pattern() string { return cmp.Or(d.value, "*") }

// covers reports whether d matches every entry that o matches.
func (d *configured) covers(o *configured) bool {
	return d.key == o.key && matches(d.pattern(), o.pattern())
}

// matches reports whether text matches pattern. A `*` in text is matched only by a `*` in pattern,
// so text may itself be a pattern.
func matches(pattern, text string) bool {
	part, pattern, open := strings.Cut(pattern, "*")
	text, found := strings.CutPrefix(text, part)
	if !open {
		return found && text == ""
	}
	for found {
		part, pattern, open = strings.Cut(pattern, "*")
		if !open {
			return strings.HasSuffix(text, part)
		}
		_, text, found = strings.Cut(text, part)
	}
	return false
}

// overlap reports whether some value matches both patterns. b must contain a `*`.
func overlap(a, b string) bool {
	if !strings.Contains(a, "*") {
		return matches(b, a)
	}
	headA, headB := a[:strings.Index(a, "*")], b[:strings.Index(b, "*")]
	tailA, tailB := a[strings.LastIndex(a, "*")+1:], b[strings.LastIndex(b, "*")+1:]
	return (strings.HasPrefix(headA, headB) || strings.HasPrefix(headB, headA)) &&
		(strings.HasSuffix(tailA, tailB) || strings.HasSuffix(tailB, tailA))
}
