package forwardauth

import (
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"regexp"
	"strings"

	"github.com/admitd/admit/internal/envoy/descriptor"
)

// HeaderError reports a header that is missing, repeated or invalid. The gateway's client may have caused it.
type HeaderError struct {
	name  string
	cause error
}

func (e *HeaderError) Error() string { return fmt.Sprintf("header %s: %v", e.name, e.cause) }

// A normalizer reduces all spellings of a value to one, so that they share a bucket.
type normalizer func(string) (string, error)

var headerSources = map[string]normalizer{
	"header":  func(text string) (string, error) { return text, nil },
	"address": normalizeAddress,
	"path":    normalizePath,
}

func readHeader(values []string, normalize normalizer) (string, error) {
	switch {
	case len(values) > 1:
		return "", fmt.Errorf("it has %d values; the gateway must replace the client's", len(values))
	case len(values) == 0 || values[0] == "":
		return "", errors.New("it is missing or empty; the gateway must set it on every request")
	}
	return normalize(values[0])
}

// ipv6Network is the length of the prefix within which a host chooses its own address.
const ipv6Network = 64

// normalizeAddress refuses a list, because only the operator knows which of the hops to trust.
func normalizeAddress(text string) (string, error) {
	addr, err := netip.ParseAddr(text)
	if err != nil || strings.Contains(addr.Zone(), ",") {
		return "", fmt.Errorf("%.100q is not one IP address; have the gateway replace the client's value, or state the trusted hops with address:NAME:HOPS", text)
	}
	addr = addr.Unmap()
	if addr.Is4() {
		return addr.String(), nil
	}
	return netip.PrefixFrom(addr, ipv6Network).Masked().String(), nil
}

var (
	// ambiguousPath matches a dot segment, also with Java's ";parameters", and a backslash.
	ambiguousPath   = regexp.MustCompile(`/\.\.?(/|;|$)|\\`)
	repeatedSlashes = regexp.MustCompile(`//+`)
)

// normalizePath refuses the paths on which applications disagree. The application gets the original, so
// resolving /export/../free here could apply the rule of a route other than the one that runs.
func normalizePath(target string) (string, error) {
	if end := strings.IndexAny(target, "?#"); end >= 0 {
		target = target[:end]
	}
	path := descriptor.DecodePath(target)
	if full, err := url.PathUnescape(target); err != nil || full != path || !strings.HasPrefix(path, "/") || ambiguousPath.MatchString(path) {
		return "", fmt.Errorf("path %.100q is ambiguous; start it with a slash, and remove dot segments, backslashes, %%2F and invalid escapes", target)
	}
	return repeatedSlashes.ReplaceAllString(path, "/"), nil
}
