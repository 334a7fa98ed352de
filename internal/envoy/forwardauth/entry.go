package forwardauth

import (
	"fmt"
	"net/netip"
	"strconv"
	"strings"
)

// Entry says where a descriptor's entry gets its value, such as customer=header:X-Customer.
type Entry struct {
	Key string
	// Name is the name of the header, or of a column in a replay. It is empty for a constant.
	Name     string
	constant string
	// hops is the number of trusted addresses at the end of a list, or noHops if the value is not a list.
	hops      int
	normalize normalizer
	source    string
}

const noHops = -1

// ParseEntry reads KEY=SOURCE:ARGUMENT. place says where the text is from, for errors.
func ParseEntry(text, place string) (Entry, error) {
	key, rest, _ := strings.Cut(text, "=")
	source, argument, _ := strings.Cut(rest, ":")
	e := Entry{Key: unescape(key), Name: argument, hops: noHops, normalize: headerSources[source], source: source}
	if key == "" || argument == "" || (e.normalize == nil && source != "value") {
		return e, fmt.Errorf("descriptor entry %q in %s is invalid; write KEY=header:NAME, KEY=address:NAME, KEY=path:NAME or KEY=value:TEXT", text, place)
	}
	if source == "value" {
		e.Name, e.constant = "", unescape(argument)
	}
	if name, count, hasHops := strings.Cut(argument, ":"); e.IsAddress() && hasHops {
		hops, err := strconv.ParseUint(count, 10, 8)
		if err != nil || name == "" {
			return e, fmt.Errorf("%q in %s is invalid; write address:NAME:HOPS, with 0 to 255 trusted hops", rest, place)
		}
		e.Name, e.hops = name, int(hops)
	}
	return e, nil
}

// IsAddress reports whether the entry's source is "address".
func (e *Entry) IsAddress() bool { return e.source == "address" }

// IsPath reports whether the entry's source is "path".
func (e *Entry) IsPath() bool { return e.source == "path" }

// IsHeader reports whether the entry's source is "header", which leaves the text as it is.
func (e *Entry) IsHeader() bool { return e.source == "header" }

// Value returns the entry's value. values are the request's values for the header called Name.
func (e *Entry) Value(values []string) (string, error) {
	if e.Name == "" {
		return e.constant, nil
	}
	if e.hops != noHops {
		values = []string{Client(strings.Join(values, ","), e.hops)}
	}
	value, err := readHeader(values, e.normalize)
	return validText(value), err
}

// Client returns the client's address from a list such as X-Forwarded-For, without a port.
//
// Each proxy appends its peer's address, so the last hops items are the operator's load balancers, the one before is
// the client, and the client wrote the rest. A shorter list has passed fewer load balancers, and starts with the client.
func Client(list string, hops int) string {
	for range min(hops, strings.Count(list, ",")) {
		list = list[:strings.LastIndexByte(list, ',')]
	}
	client := strings.TrimSpace(list[strings.LastIndexByte(list, ',')+1:])
	if !strings.Contains(client, ":") {
		return client
	}
	if withPort, err := netip.ParseAddrPort(client); err == nil { // some load balancers add it
		return withPort.Addr().String()
	}
	return client
}
