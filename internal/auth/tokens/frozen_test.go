package tokens

import (
	"reflect"
	"testing"
	"time"

	"github.com/admitd/admit/internal/auth/access"
)

// The admitctl of release 0.3.0 wrote this file, with every role and option. Never regenerate it.
const frozenFile = "testdata/tokens-0.3.0.txt"

func TestFrozenFileGrantsTheSamePermissions(t *testing.T) {
	s, err := Load(frozenFile)
	if err != nil {
		t.Fatal(err)
	}
	want := []Entry{
		{Name: "old"},
		{Name: "ops", Permissions: &access.Permissions{Role: access.Admin}},
		{Name: "mailer", Expires: time.Date(2999, 1, 1, 0, 0, 0, 0, time.UTC), Permissions: &access.Permissions{
			Role: access.Worker, Pools: access.Scope{"email"}, Tenants: access.Scope{"acme", "globex"},
			Categories: access.Scope{"otp"}, PoolFeedback: true,
		}},
		{Name: "gateway", Permissions: &access.Permissions{Role: access.Dispatcher, Pools: access.Scope{"edge"}}},
		{Name: "prometheus", Permissions: &access.Permissions{Role: access.Metrics}},
		{Name: "Jo Doe", Certificate: true, Permissions: &access.Permissions{Role: access.Reader, Tenants: access.Scope{"acme"}}},
		{Name: AnyCertificate, Certificate: true, Permissions: &access.Permissions{Role: access.Metrics}},
		{Name: "laptop", Certificate: true, Revoked: true},
	}
	if len(s.Entries()) != len(want) {
		t.Fatalf("loaded %d entries, want %d", len(s.Entries()), len(want))
	}
	for i, got := range s.Entries() {
		want[i].Hash, want[i].line = got.Hash, got.line
		if !reflect.DeepEqual(got, &want[i]) {
			t.Errorf("loaded %v, want %v", got, &want[i])
		}
	}
	// This token was generated for the file, and is valid nowhere else.
	if e := s.Token("admit_g6SuvcKDuOudrQodeaBuEWS-XZWejzqfcJ0GJb4ecDU"); e == nil || e.Name != "mailer" {
		t.Errorf("the token of mailer authenticates as %v", e)
	}
}

// During an upgrade, nodes of the release read what a newer admitctl writes.
func TestFrozenFileIsWrittenTheSame(t *testing.T) {
	want, err := Read(frozenFile)
	if err != nil {
		t.Fatal(err)
	}
	s, err := Parse(frozenFile, want)
	if err != nil {
		t.Fatal(err)
	}
	var got string
	for _, e := range s.Entries() {
		got += e.String() + "\n"
	}
	if got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
}
