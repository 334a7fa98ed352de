// Package frozen tells tests which releases `make freeze` has recorded, so that a new release needs no change to them.
// raftstore/testdata/record/README.md describes the files.
package frozen

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"
)

// firstLevel is the first feature level with a file of facts. The tests list the files of earlier levels themselves.
const firstLevel = 8

// A Release has the facts that were noted while a release's programs wrote their files.
type Release struct {
	Level   int    `json:"-"`
	Version string `json:"version"`
	// RecordedAt is a time just after the last log entry in the data directories.
	RecordedAt time.Time `json:"recorded_at"`
	// FirstFence is the fence that `admitd restore` reported for the backup.
	FirstFence int64 `json:"first_fence"`
	// WebhookToken is the bearer token of the entry "webhook" in the tokens file. It is valid nowhere else.
	WebhookToken string `json:"webhook_token"`
	// PendingPermit is the permit token whose release the sidecar's journal has yet to deliver.
	PendingPermit string `json:"pending_permit"`
}

// Releases returns the frozen releases from level 8 on, oldest first. There is at least one.
func Releases(t testing.TB) (releases []Release) {
	t.Helper()
	dir := filepath.Join(moduleRoot(t), "raftstore", "testdata")
	for level := firstLevel; ; level++ {
		path := filepath.Join(dir, fmt.Sprintf("level%d-facts.json", level))
		data, err := os.ReadFile(path)
		if errors.Is(err, fs.ErrNotExist) && level > firstLevel {
			return releases
		}
		release := Release{Level: level}
		if err == nil {
			err = json.Unmarshal(data, &release)
		}
		if err != nil {
			t.Fatalf("read %s: %v", path, err)
		}
		releases = append(releases, release)
	}
}

// WantListing compares a description of one of the release's files with the one at path. While `make freeze` records
// this release, it writes a listing that does not exist yet.
func (r Release) WantListing(t testing.TB, path, got string) {
	t.Helper()
	want, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) && os.Getenv("ADMIT_FREEZE_LEVEL") == strconv.Itoa(r.Level) {
		want = []byte(got)
		err = os.WriteFile(path, want, 0o644)
	}
	if err != nil {
		t.Fatal(err)
	}
	if got != string(want) {
		t.Errorf("the contents differ from %s\ngot:\n%s\nwant:\n%s", path, got, want)
	}
}

// moduleRoot returns the nearest directory with a go.mod, from the test's directory upwards.
func moduleRoot(t testing.TB) string {
	t.Helper()
	dir, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		_, err = os.Stat(filepath.Join(dir, "go.mod"))
		if err == nil {
			return dir
		}
	}
	t.Fatal("found no go.mod above the test's directory")
	return ""
}
