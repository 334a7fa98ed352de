package provider

import (
	"bytes"
	"regexp"
)

var longTTL = regexp.MustCompile(`"ttl"\s*:\s*"\d+h"`)

// inputUnit returns the most expensive kind of input that a body asks for.
//
// It looks at the start of each string. Quotes inside a prompt are escaped, so a prompt's text rarely
// matches. It takes one pass, since bytes.Contains is slow for a text that begins with a quote.
func inputUnit(body []byte) Unit {
	var caches bool
	for rest := body; ; {
		_, rest, _ = bytes.Cut(rest, []byte{'"'})
		if len(rest) == 0 {
			break
		}
		switch rest[0] {
		case 'c', 'p':
			_, marked := cutAny(rest, `cache_control"`, `cachePoint"`, `prompt_cache_`)
			caches = caches || marked
		case 'i':
			if bytes.HasPrefix(rest, []byte(`input_audio"`)) {
				return AudioInput
			}
		}
	}
	switch {
	case caches && longTTL.Match(body):
		return CacheWriteLong
	case caches:
		return CacheWrite
	}
	return Input
}
