// Package mark lets a test say why a run leaves it out. A test without a mark is part of every run,
// except that make test leaves out e2e/ and bench/. With DIR=FOLDER it runs what .ci/run does.
//
//	Mark          make test  .ci/run  .ci/nightly
//	Slow          skipped    runs     runs
//	Nightly       skipped    skipped  runs
//	Part          skipped    skipped  runs in the part that it names
//	Prepared      skipped    skipped  runs in the part that it names
//
// The reason says what the test does, and is printed with the skip:
//
//	mark.Slow(t, "waits for three elections")
//
// A fixture can carry the mark for all of its tests, as harness.StartCluster does.
package mark

import (
	"os"
	"testing"
)

// Slow marks a test that takes seconds. It skips the test with -short.
func Slow(t testing.TB, reason string) {
	t.Helper()
	if testing.Short() {
		t.Skip("slow: " + reason)
	}
}

// IsNightly reports whether ADMIT_NIGHTLY is set. A test can use it to choose a larger size.
func IsNightly() bool { return os.Getenv("ADMIT_NIGHTLY") != "" }

// Nightly marks a test that needs an idle machine or minutes of CPU. It skips the test unless ADMIT_NIGHTLY is
// set.
func Nightly(t testing.TB, reason string) {
	t.Helper()
	if !IsNightly() {
		t.Skip("nightly: " + reason + " (ADMIT_NIGHTLY=1 runs it)")
	}
}

// Part skips a test unless the named part of .ci/nightly is running. Use it for a test that needs conditions
// which only that part provides, such as a real disk and no concurrent tests. ADMIT_NIGHTLY=1 does not run it.
func Part(t testing.TB, part, reason string) {
	t.Helper()
	if os.Getenv("ADMIT_NIGHTLY_PART") != part {
		t.Skipf("nightly: %s (.ci/nightly %s runs it)", reason, part)
	}
}

// Prepared returns the path that a part of .ci/nightly passes in the environment variable env, such as that of
// the built packages. Without the variable it skips the test, or fails it if that part is running.
func Prepared(t testing.TB, env, part, reason string) string {
	t.Helper()
	path := os.Getenv(env)
	switch {
	case path != "":
	case os.Getenv("ADMIT_NIGHTLY_PART") == part:
		t.Fatalf("%s is empty: set it in the part %s of .ci/nightly", env, part)
	default:
		t.Skipf("nightly: %s (.ci/nightly %s runs it)", reason, part)
	}
	return path
}

// Missing ends a test for which the machine lacks a program or a permission. That is a skip on a developer's
// machine, and a failure in CI.
func Missing(t testing.TB, format string, args ...any) {
	t.Helper()
	if os.Getenv("CI") == "true" {
		t.Fatalf("missing in CI: "+format, args...)
	}
	t.Skipf("missing: "+format, args...)
}
