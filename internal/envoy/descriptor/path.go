package descriptor

import (
	"net/url"
	"regexp"
	"slices"
	"strings"
)

// separator matches the end of a path segment: its ";parameters", if any, and the slashes after it.
var separator = regexp.MustCompile(`(?:(?:;[^/]*)?/)+|;[^/]*$`)

var escape = regexp.MustCompile(`%[[:xdigit:]]{2}`)

// PathKey is the descriptor key whose value is a path, in rules that use match. Envoy does not say what a value is.
// Rules that use entries compare it exactly, as envoyproxy/ratelimit does.
const PathKey = "path"

// withFoldedPaths returns the descriptor with its paths folded. byKey makes Envoy's value of PathKey a path too.
func withFoldedPaths(d []Entry, byKey bool) []Entry {
	isPath := func(e Entry) bool { return e.Path || (byKey && e.Key == PathKey && !e.Exact) }
	if !slices.ContainsFunc(d, isPath) {
		return d
	}
	folded := slices.Clone(d)
	for i, e := range d {
		if e.Path {
			folded[i].Value = FoldPath(e.Value)
		} else if isPath(e) {
			folded[i].Value, folded[i].Path = FoldPath(DecodePath(e.Value)), true
		}
	}
	return folded
}

// DecodePath decodes the percent escapes of a path. It leaves invalid ones, and %2F, which is not a separator.
func DecodePath(path string) string {
	if !strings.Contains(path, "%") {
		return path
	}
	return escape.ReplaceAllStringFunc(path, func(code string) string {
		if text, _ := url.PathUnescape(code); text != "/" { // the code is valid
			return text
		}
		return code
	})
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
