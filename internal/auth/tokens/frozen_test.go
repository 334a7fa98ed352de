package tokens

import (
	"fmt"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/admitd/admit/internal/auth/access"
	"github.com/admitd/admit/internal/dev/frozen"
)

// Each release's admitctl wrote its file, with every role and option. Never regenerate them. The files of later releases
// have listings instead of a row here.
var frozenFiles = []struct {
	path string
	// token was generated for the entry named owner, and is valid nowhere else.
	token, owner string
	entries      []Entry
}{
	{
		path:  "testdata/tokens-0.3.0.txt",
		token: "admit_g6SuvcKDuOudrQodeaBuEWS-XZWejzqfcJ0GJb4ecDU", owner: "mailer",
		entries: []Entry{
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
		},
	},
	{
		path:  "testdata/tokens-0.4.0.txt",
		token: "admit_8dHFQQeIeQccCLQW9waWlsOX9PPc5FMHw9de-FKl2Qc", owner: "webhook",
		entries: []Entry{
			{Name: "old"},
			{Name: "ops", Permissions: &access.Permissions{Role: access.Admin}},
			{Name: "mailer", Expires: time.Date(2999, 1, 1, 0, 0, 0, 0, time.UTC), Permissions: &access.Permissions{
				Role: access.Worker, Pools: access.Scope{"email"}, Tenants: access.Scope{"acme", "ann@example.com"},
				Categories: access.Scope{"otp"}, PoolFeedback: true,
			}},
			{Name: "gateway", Permissions: &access.Permissions{Role: access.Dispatcher, Pools: access.Scope{"edge"}}},
			{Name: "webhook", Permissions: &access.Permissions{Role: access.Billing, Pools: access.Scope{"api", "jobs"}}},
			{Name: "prometheus", Permissions: &access.Permissions{Role: access.Metrics}},
			{Name: "Jo Doe", Certificate: true, Permissions: &access.Permissions{Role: access.Reader, Tenants: access.Scope{"acme"}}},
			{Name: "invoices", Certificate: true, Permissions: &access.Permissions{Role: access.Billing, Pools: access.Scope{"api"}}},
			{Name: AnyCertificate, Certificate: true, Permissions: &access.Permissions{Role: access.Metrics}},
			{Name: "laptop", Certificate: true, Revoked: true},
		},
	},
}

func TestFrozenFileGrantsTheSamePermissions(t *testing.T) {
	for _, file := range frozenFiles {
		t.Run(file.path, func(t *testing.T) {
			s, err := Load(file.path)
			if err != nil {
				t.Fatal(err)
			}
			if len(s.Entries()) != len(file.entries) {
				t.Fatalf("loaded %d entries, want %d", len(s.Entries()), len(file.entries))
			}
			for i, got := range s.Entries() {
				want := file.entries[i]
				want.Hash, want.line = got.Hash, got.line
				if !reflect.DeepEqual(got, &want) {
					t.Errorf("loaded %v, want %v", got, &want)
				}
			}
			if e := s.Token(file.token); e == nil || e.Name != file.owner {
				t.Errorf("the token of %s authenticates as %v", file.owner, e)
			}
		})
	}
}

// See record_tokens in raftstore/testdata/record/files.sh.
func TestFrozenReleaseFileGrantsTheSamePermissions(t *testing.T) {
	for _, release := range frozen.Releases(t) {
		t.Run(release.Version, func(t *testing.T) {
			base := "testdata/tokens-" + release.Version
			s, err := Load(base + ".txt")
			if err != nil {
				t.Fatal(err)
			}
			var listing strings.Builder
			for _, e := range s.Entries() {
				fmt.Fprintf(&listing, "%q: certificate %t, revoked %t", e.Name, e.Certificate, e.Revoked)
				if !e.Expires.IsZero() {
					fmt.Fprintf(&listing, ", expires %s", e.Expires.Format(time.RFC3339))
				}
				if p := e.Permissions; p != nil {
					fmt.Fprintf(&listing, ", role %s, pools %q, tenants %q, categories %q, pool feedback %t",
						p.Role, []string(p.Pools), []string(p.Tenants), []string(p.Categories), p.PoolFeedback)
				}
				listing.WriteByte('\n')
			}
			release.WantListing(t, base+".listing", listing.String())
			if e := s.Token(release.WebhookToken); e == nil || e.Name != "webhook" {
				t.Errorf("the token of webhook authenticates as %v", e)
			}
		})
	}
}

// During an upgrade, nodes of the release read what a newer admitctl writes.
func TestFrozenFileIsWrittenTheSame(t *testing.T) {
	paths, err := filepath.Glob("testdata/tokens-*.txt")
	if err != nil || len(paths) == 0 {
		t.Fatalf("found no tokens files (error: %v)", err)
	}
	for _, path := range paths {
		t.Run(path, func(t *testing.T) {
			want, err := Read(path)
			if err != nil {
				t.Fatal(err)
			}
			s, err := Parse(path, want)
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
		})
	}
}
