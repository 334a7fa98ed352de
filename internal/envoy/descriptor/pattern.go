package descriptor

import "strings"

// pattern matches the value of one entry.
type pattern struct {
	key string
	// texts are the literal parts of the pattern, split at its wildcards.
	texts []string
	// pathTexts are the same for the folded pattern, which applies to a path.
	pathTexts []string
	shared    bool
}

// newPattern compiles a rule's value. split cuts it at its wildcards.
func newPattern(key, value string, split func(string) []string) pattern {
	p := pattern{key: key, texts: split(value), pathTexts: split(foldSegments(value))}
	for i, text := range p.pathTexts {
		p.pathTexts[i] = foldSegments(DecodePath(text)) // after the split, so that %2A is no wildcard
	}
	return p
}

// splitPrefix splits a value of a rule's match, where only a final `*` is a wildcard.
func splitPrefix(value string) []string {
	if prefix, open := strings.CutSuffix(value, "*"); open {
		return []string{prefix, ""}
	}
	return []string{value}
}

// splitWildcards splits a value of a rule's entries, where each `*` is a wildcard.
func splitWildcards(value string) []string { return strings.Split(value, "*") }

func (p pattern) open() bool { return len(p.texts) > 1 }

// distinguishes reports whether each matching value is counted separately, which is so for a wildcard that is not
// marked as shared.
func (p pattern) distinguishes() bool { return p.open() && !p.shared }

func (p pattern) matchesExactly(e Entry) bool { return matchTexts(p.texts, e.Value) }

// matches takes a result of withFoldedPaths.
func (p pattern) matches(e Entry) bool {
	if !e.Path {
		return p.matchesExactly(e)
	}
	// A folded path also stands for its spelling with a trailing slash, so /api matches /api/*.
	return matchTexts(p.pathTexts, e.Value) || (e.Value != "/" && matchTexts(p.pathTexts, e.Value+"/"))
}

func matchTexts(texts []string, value string) bool {
	rest, ok := strings.CutPrefix(value, texts[0])
	if !ok || len(texts) == 1 {
		return ok && rest == ""
	}
	last := len(texts) - 1
	for _, text := range texts[1:last] {
		_, rest, ok = strings.Cut(rest, text)
		if !ok {
			return false
		}
	}
	return strings.HasSuffix(rest, texts[last])
}
