package server

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func TestUnknownEnumNamesGetAHint(t *testing.T) {
	for _, c := range []struct {
		into       proto.Message
		body, want string
	}{
		{&admitv1.ReleaseRequest{}, `{"outcome": "FAILED"}`, `did you mean "OUTCOME_FAILED"?`},
		{&admitv1.BatchReleaseRequest{}, `{"requests": [{"outcome": "not_started"}]}`, `did you mean "OUTCOME_NOT_STARTED"?`},
		{&admitv1.ReleaseRequest{}, `{"outcome": "ok"}`, "use one of OUTCOME_UNSPECIFIED, OUTCOME_DONE"},
	} {
		if err := decodeJSON([]byte(c.body), c.into); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %s", c.body, err, c.want)
		}
	}
}
