// Package archtest enforces the repository's architecture. Its tests fail when
//
//   - a package imports from a higher layer (layers.go);
//   - a file is too long, a package has no package comment, or generated code
//     is not next to its source (layout.go);
//   - a log key is not a snake_case string literal (logkeys.go);
//   - the engine, package admission, could behave differently on two replicas,
//     because it uses a clock, a goroutine, a float, map order or a mutable
//     package variable (purity*.go);
//   - a constant changes that a released feature level's logs replay with, or a
//     replay reaches code in one of the engine's read_ files (replay*.go).
//
// Nothing imports this package. The checks are ordinary functions, so that tests can
// show each one failing, on fake packages and on the sources in testdata.
package archtest
