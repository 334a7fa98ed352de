package forwardauth

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

const badHeader, badURL = "bad header", "bad URL"

// read returns the domain and descriptors of a request with these values of the header V, or the kind of error.
func read(path string, values ...string) string {
	r := httptest.NewRequest(http.MethodGet, Prefix+path, nil)
	r.Header = http.Header{gatewayHeader: {"GET"}, "V": values}
	req, err := Read(r)
	if errors.As(err, new(*HeaderError)) {
		return badHeader
	} else if err != nil {
		return badURL
	}
	text := req.GetDomain()
	for _, d := range req.GetDescriptors() {
		text += " |"
		for _, e := range d.GetEntries() {
			text += " " + e.GetKey() + "=" + e.GetValue()
		}
	}
	return text
}

func TestOnlyThePathNamesDescriptors(t *testing.T) {
	for path, want := range map[string]string{
		"d/a=header:v,b=value:1/c=value:2": "d | a=x b=1 | c=2",
		"d/a=header:V?a=value:y/b=value:z": "d | a=x",
		"ns%2Fgw/a=value:%2F%2C%FF":        "ns/gw | a=/,%FF",
		"d/a=header:Other":                 badHeader,
		"d":                                badURL,
		"d/a=header:V/":                    badURL,
		"d/a=cookie:V":                     badURL,
		"d/=header:V":                      badURL,
		"d/a=header":                       badURL,
	} {
		if got := read(path, "x"); got != want {
			t.Errorf("%s: got %q, want %q", path, got, want)
		}
	}
}

func TestValues(t *testing.T) {
	for _, c := range []struct {
		source, want string
		spellings    []string // a line for each header
	}{
		{"header", "Jos%E9", []string{"Jos\xe9"}},
		{"header", "a,b=value:c/d", []string{"a,b=value:c/d"}},
		{"header", badHeader, []string{"", "a\nb", "\na"}},
		{"address", "192.0.2.1", []string{"192.0.2.1", "::ffff:192.0.2.1"}},
		{"address", "2001:db8::/64", []string{"2001:db8::1", "2001:DB8:0:0:ffff::2", "2001:db8::1%eth0"}},
		{"address", badHeader, []string{"unknown", "192.0.2.1:80", "192.0.2.9, 192.0.2.1", "2001:db8::1%a, 192.0.2.1"}},
		{"path", "/a/.b", []string{"/a/.b", "/a/.b?%zz/../", "/a/.b#c", "//a///.b", "/%61/%2eb"}},
		{"path", "/%FF/", []string{"/%ff/", "/\xff/"}},
		{"path", badHeader, []string{"*", "?a", "/%zz", "/a%2fb", "/a/../b", "/%2e/a", "/a/..", "/a/..;/b", `/a\b`, "/a%5Cb"}},
	} {
		for _, text := range c.spellings {
			got := strings.TrimPrefix(read("d/k="+c.source+":V", strings.Split(text, "\n")...), "d | k=")
			if got != c.want {
				t.Errorf("%s %q: got %q, want %q", c.source, text, got, c.want)
			}
		}
	}
}

func TestTrustedHops(t *testing.T) {
	for _, c := range []struct{ hops, lines, want string }{
		{"0", "192.0.2.9, 192.0.2.1", "192.0.2.1"},
		{"1", "anything, 192.0.2.9,192.0.2.1, 10.0.0.1", "192.0.2.1"},
		{"2", "192.0.2.9\n2001:db8::1, 10.0.0.1\n10.0.0.2", "2001:db8::/64"},
		{"1", "192.0.2.1", "192.0.2.1"},
		{"1", "192.0.2.9, unknown, 10.0.0.1", badHeader},
		{"1", "192.0.2.1:5555, 10.0.0.1", "192.0.2.1"},
		{"0", "[2001:db8::1]:5555", "2001:db8::/64"},
		{"1", "", badHeader},
		{"-1", "192.0.2.1", badURL},
		{"", "192.0.2.1", badURL},
	} {
		got := strings.TrimPrefix(read("d/k=address:V:"+c.hops, strings.Split(c.lines, "\n")...), "d | k=")
		if got != c.want {
			t.Errorf("%q with %s hops: got %q, want %q", c.lines, c.hops, got, c.want)
		}
	}
}
