package provider

import (
	"bytes"
	"regexp"
	"slices"
)

// inputSigns is what a body shows of its input, beyond its size.
type inputSigns struct {
	// unit is the most expensive kind of input that it asks for.
	unit Unit
	// unsized means that it has or names a document, a video or a stored item, whose tokens its size does not show.
	unsized bool
	// bareID means that an object has only an ID, which in a response's input names a stored item.
	bareID bool
}

const jsonSpace = " \t\r\n"

var (
	longTTL = regexp.MustCompile(`"ttl"\s*:\s*"\d+h"`)
	// onlyID matches the rest of an object whose first key is "id", if it has no other value.
	onlyID = regexp.MustCompile(`^id"\s*:\s*"[^"]*"\s*(,\s*"type"\s*:\s*null\s*)?}`)
)

// scanInput looks at the start of each string in a body. Quotes inside a prompt are escaped, so a prompt's text rarely
// matches. It takes one pass, since bytes.Contains is slow for a text that begins with a quote.
func scanInput(body []byte) (signs inputSigns) {
	var audio, caches bool
	for rest := body; ; {
		before, after, _ := bytes.Cut(rest, []byte{'"'})
		if len(after) == 0 {
			break
		}
		rest = after
		switch rest[0] {
		case 'c', 'p':
			_, marked := cutAny(rest, `cache_control"`, `cachePoint"`, `prompt_cache_`)
			caches = caches || marked
		case 'i':
			audio = audio || bytes.HasPrefix(rest, []byte(`input_audio"`))
			signs.unsized = signs.unsized || bytes.HasPrefix(rest, []byte(`item_reference"`))
			signs.bareID = signs.bareID || (bytes.HasPrefix(rest, []byte(`id"`)) && opensObject(before) && onlyID.Match(rest[:min(len(rest), maxValueBytes)]))
		case 'a', 'd', 'v':
			_, isDocument := cutAny(rest, `application/pdf"`, `document"`, `video/`)
			signs.unsized = signs.unsized || (isDocument && string(bytes.Trim(before, jsonSpace)) == ":")
		case 'f':
			value, isKey := cutAny(rest, `file_id"`, `file_url"`, `file_data"`, `fileUri"`, `file_uri"`)
			signs.unsized = signs.unsized || (isKey && hasStringValue(value)) // in a tool's schema, such a key has an object
		}
	}
	switch {
	case audio:
		signs.unit = AudioInput
	case caches && longTTL.Match(body):
		signs.unit = CacheWriteLong
	case caches:
		signs.unit = CacheWrite
	}
	return signs
}

// opensObject reports whether the text before a key shows that no value other than null precedes it.
func opensObject(before []byte) bool {
	return bytes.HasSuffix(bytes.TrimRight(before, jsonSpace), []byte("{")) || bytes.Contains(before, []byte("null"))
}

func hasStringValue(afterKey []byte) bool {
	value, found := bytes.CutPrefix(bytes.TrimLeft(afterKey, jsonSpace), []byte(":"))
	return found && bytes.HasPrefix(bytes.TrimLeft(value, jsonSpace), []byte{'"'})
}

// continuesStored reports whether the request names a stored history or prompt.
func (r request) continuesStored() bool {
	isSet := func(name string) bool { return len(r[name]) > len("null") }
	return slices.ContainsFunc([]string{"previous_response_id", "conversation", "previous_interaction_id", "cachedContent", "cached_content"}, isSet) ||
		bytes.HasPrefix(r["prompt"], []byte("{"))
}
