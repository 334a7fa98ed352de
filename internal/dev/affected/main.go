// Command affected prints the make targets and variables that check the working tree's change. `make check` runs it.
//
//	go run ./internal/dev/affected -base HEAD
package main

import (
	"bytes"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
)

func main() {
	base := flag.String("base", "HEAD", "the commit to compare the working tree with")
	flag.Parse()
	if err := run(*base); err != nil {
		fmt.Fprintln(os.Stderr, "affected:", err)
		os.Exit(1)
	}
}

func run(base string) error {
	files, err := changedFiles(base)
	if err != nil {
		return err
	}
	if len(files) == 0 {
		fmt.Fprintf(os.Stderr, "No file differs from %s. To check commits, name an earlier one: make check BASE=HEAD~1\n", base)
		return nil
	}
	m, err := loadModule(".")
	if err != nil {
		return err
	}
	fmt.Println(strings.Join(m.plan(files).makeArgs(), " "))
	return nil
}

// changedFiles includes untracked and deleted files, and both names of a renamed one.
func changedFiles(base string) ([]string, error) {
	tracked, err := output(".", "git", "diff", "--name-only", "--no-renames", "-z", base, "--")
	if err != nil {
		return nil, err
	}
	untracked, err := output(".", "git", "ls-files", "--others", "--exclude-standard", "-z")
	if err != nil {
		return nil, err
	}
	return strings.FieldsFunc(string(slices.Concat(tracked, untracked)), func(r rune) bool { return r == 0 }), nil
}

func output(dir, program string, args ...string) ([]byte, error) {
	var stderr bytes.Buffer
	cmd := exec.Command(program, args...)
	cmd.Dir, cmd.Stderr = dir, &stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%s: %w: %s", cmd, err, bytes.TrimSpace(stderr.Bytes()))
	}
	return out, nil
}
