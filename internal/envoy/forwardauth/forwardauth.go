// Package forwardauth converts a gateway's forward-auth request to Envoy's rate limit request.
//
// Gateways pass on their client's headers, and Caddy also its query. Only the path is always the operator's,
// so it names the domain, the descriptors and the header that has each value:
//
//	/forward-auth/edge/customer=header:X-Customer/remote_address=address:X-Forwarded-For,path=path:X-Forwarded-Uri
//
// A value that is missing or ambiguous is an error. Skipping its descriptor, as Envoy does, would skip its limit.
package forwardauth

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"

	ratelimitcommonv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"

	"github.com/admitd/admit/internal/rpc/codec"
)

// Prefix starts the path of every forward-auth request.
const Prefix = "/forward-auth/"

// gatewayHeader is required because a GET takes tokens here. A web page cannot make a browser send it to another site.
const gatewayHeader = "X-Forwarded-Method"

// Read returns the rate limit request for r, whose path starts with Prefix.
// An error other than a *HeaderError is a mistake in the gateway's configuration.
func Read(r *http.Request) (*ratelimitv3.RateLimitRequest, error) {
	if r.Header.Get(gatewayHeader) == "" {
		return nil, fmt.Errorf("header %s is missing; have the gateway set it", gatewayHeader)
	}
	domain, descriptors, _ := strings.Cut(strings.TrimPrefix(r.URL.EscapedPath(), Prefix), "/")
	out := &ratelimitv3.RateLimitRequest{Domain: unescape(domain)}
	for entries := range strings.SplitSeq(descriptors, "/") {
		d := &ratelimitcommonv3.RateLimitDescriptor{}
		for text := range strings.SplitSeq(entries, ",") {
			entry, err := readEntry(text, r.Header)
			if err != nil {
				return nil, err
			}
			d.Entries = append(d.Entries, entry)
		}
		out.Descriptors = append(out.Descriptors, d)
	}
	return out, nil
}

func readEntry(text string, h http.Header) (*ratelimitcommonv3.RateLimitDescriptor_Entry, error) {
	key, rest, _ := strings.Cut(text, "=")
	source, argument, _ := strings.Cut(rest, ":")
	normalize, fromHeader := headerSources[source]
	if key == "" || argument == "" || !fromHeader && source != "value" {
		return nil, fmt.Errorf("descriptor entry %q in the URL is invalid; write KEY=header:NAME, KEY=address:NAME, KEY=path:NAME or KEY=value:TEXT", text)
	}
	value := unescape(argument)
	if fromHeader {
		name, values, err := selectValues(h, source, argument)
		if err != nil {
			return nil, err
		}
		value, err = readHeader(values, normalize)
		if err != nil {
			return nil, &HeaderError{name, err}
		}
	}
	return &ratelimitcommonv3.RateLimitDescriptor_Entry{Key: unescape(key), Value: validText(value)}, nil
}

func unescape(part string) string {
	text, _ := url.PathUnescape(part) // EscapedPath returns only valid escapes
	return validText(text)
}

func validText(s string) string { return string(codec.EscapeInvalid([]byte(s))) }
