package middleware

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/iotest"
)

func TestReadAheadKeepsTheBodyAndItsError(t *testing.T) {
	long := strings.Repeat("a", 2*maxReadAhead)
	for _, tc := range []struct {
		body io.Reader
		want string
		err  error
	}{
		{strings.NewReader(long), long, nil}, // longer than its Content-Length, as after decompression
		{iotest.TimeoutReader(strings.NewReader("abc")), "abc", iotest.ErrTimeout},
	} {
		r := httptest.NewRequest(http.MethodPost, "/", tc.body)
		r.ContentLength = 10
		if got, err := io.ReadAll(readAhead(r).Body); string(got) != tc.want || !errors.Is(err, tc.err) {
			t.Errorf("got %d bytes and %v, want %d and %v", len(got), err, len(tc.want), tc.err)
		}
	}
}
