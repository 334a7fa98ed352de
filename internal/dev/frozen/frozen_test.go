package frozen

import (
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/admitd/admit/admission"
)

// A section is a release in CHANGELOG.md.
type section struct {
	version string
	dated   bool
	level   int
}

// A version counts as released once VERSION names it or its section has a date. So the commit that does either must
// also have the frozen files.
func TestEveryReleaseIsFrozen(t *testing.T) {
	releases := Releases(t)
	lastFrozen := releases[len(releases)-1].Level
	version, found := strings.TrimSpace(readFile(t, "VERSION")), false
	for _, s := range readChangelog(t) {
		found = found || s.version == version
		if (s.dated || s.version == version) && s.level > lastFrozen {
			t.Errorf("%s is released, but its feature level %d is not frozen: run make freeze", s.version, s.level)
		}
	}
	if !found {
		t.Errorf("VERSION is %s, but CHANGELOG.md has no section for it", version)
	}
}

// Otherwise a release could name a frozen level, and run a later one.
func TestChangelogNamesTheLatestLevel(t *testing.T) {
	if newest := readChangelog(t)[0]; newest.level != int(admission.LatestLevel()) {
		t.Errorf("CHANGELOG.md gives %s feature level %d, but the latest level is %d", newest.version, newest.level, admission.LatestLevel())
	}
}

// A commit cannot contain its own hash, so a release joins the list when its level becomes the floor.
func TestFloorIsTheLastListedRelease(t *testing.T) {
	listed := regexp.MustCompile(`\[(\d+)\]=[0-9a-f]{7,}\)`).FindStringSubmatch(readFile(t, "tools/releases.sh"))
	floor := int(admission.FloorLevel())
	if listed == nil || listed[1] != strconv.Itoa(floor) {
		t.Errorf("the list in tools/releases.sh must end with the commit that released level %d, the floor", floor)
	}
	if releases := Releases(t); releases[len(releases)-1].Level < floor {
		t.Errorf("the floor is level %d, which is not frozen: run make freeze on the released commit", floor)
	}
}

var sectionStart = regexp.MustCompile(`^(\d+\.\d+\.\d+) - (unreleased|\d{4}-\d\d-\d\d)\n\nFeature level (\d+)\b`)

// readChangelog returns the sections, newest first.
func readChangelog(t *testing.T) (sections []section) {
	t.Helper()
	for _, text := range strings.Split(readFile(t, "CHANGELOG.md"), "\n## ")[1:] {
		m := sectionStart.FindStringSubmatch(text)
		if m == nil {
			t.Fatalf("a section of CHANGELOG.md begins with %.50q; write the version, its date or \"unreleased\", and its feature level", text)
		}
		level, err := strconv.Atoi(m[3])
		if err != nil {
			t.Fatal(err)
		}
		sections = append(sections, section{version: m[1], dated: m[2] != "unreleased", level: level})
	}
	return sections
}

func readFile(t *testing.T, name string) string {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(moduleRoot(t), name))
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}
