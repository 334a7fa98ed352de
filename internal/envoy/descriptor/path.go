package descriptor

import (
	"regexp"
	"slices"
	"strings"
)

// separator matches the end of a path segment: its ";parameters", if any, and the slashes after it.
var separator = regexp.MustCompile(`(?:(?:;[^/]*)?/)+|;[^/]*$`)

// PathKey is the descriptor key whose value is a path, in rules that use match. Envoy does not say what a value is.
// Rules that use entries compare it exactly, as envoyproxy/ratelimit does.
const PathKey = "path"

// withFoldedPath returns the descriptor with the value of PathKey folded.
func withFoldedPath(d []Entry) []Entry {
	i := slices.IndexFunc(d, func(e Entry) bool { return e.Key == PathKey && !e.Path && !e.Exact })
	if i < 0 {
		return d
	}
	d = slices.Clone(d)
	d[i].Value, d[i].Path = FoldPath(d[i].Value), true
	return d
}

// FoldPath reduces the spellings that applications serve as one route to one: it removes case, ";parameters" and a
// trailing slash. Express serves /LOGIN and /login/ as /login, and Java servers do so with /login;a.
func FoldPath(path string) string {
	path = foldSegments(path)
	if path == "/" {
		return path
	}
	return strings.TrimSuffix(path, "/")
}

// foldSegments is FoldPath, except that it keeps a trailing slash.
func foldSegments(path string) string {
	if strings.Contains(path, ";") || strings.Contains(path, "//") {
		path = separator.ReplaceAllStringFunc(path, func(end string) string {
			if strings.HasSuffix(end, "/") {
				return "/"
			}
			return ""
		})
	}
	return strings.ToLower(strings.ToUpper(path)) // some letters have two lower-case forms
}
