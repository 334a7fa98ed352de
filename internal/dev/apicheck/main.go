// Command apicheck checks that packages keep the exported API of a release. It generates
// a program that uses every released declaration, and type-checks it against the source
// in the working directory. Unlike apidiff, it accepts a type that has moved to another
// package and left an alias behind. `make api-check` runs it.
//
//	go run ./internal/dev/apicheck RELEASE_DIR IMPORT_PATH...
package main

import (
	"errors"
	"fmt"
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"strings"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "apicheck:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	if len(args) < 2 {
		return errors.New("usage: apicheck RELEASE_DIR IMPORT_PATH [IMPORT_PATH ...]")
	}
	releaseDir, paths := args[0], args[1:]
	release, err := compile(releaseDir, paths)
	if err != nil {
		return err
	}
	current, err := compile(".", paths)
	if err != nil {
		return err
	}
	breaks, err := compare(release, current, paths)
	if err != nil {
		return err
	}
	if len(breaks) > 0 {
		return fmt.Errorf("released code no longer compiles:\n%s", strings.Join(breaks, "\n"))
	}
	return nil
}

// compile builds packages of the module in dir, and returns an importer of them and
// their dependencies.
func compile(dir string, paths []string) (types.Importer, error) {
	cmd := exec.Command("go", append([]string{"list", "-deps", "-export", "-f", "{{.ImportPath}} {{.Export}}"}, paths...)...)
	cmd.Dir, cmd.Stderr = dir, os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("compile the packages in %s: %w", dir, err)
	}
	exports := map[string]string{}
	for line := range strings.Lines(string(out)) {
		path, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		exports[path] = file
	}
	return importer.ForCompiler(token.NewFileSet(), "gc", func(path string) (io.ReadCloser, error) {
		if exports[path] == "" {
			return nil, fmt.Errorf("the packages in %s do not depend on %s", dir, path)
		}
		return os.Open(exports[path])
	}), nil
}

// compare returns a line for each released declaration that current breaks.
func compare(release, current types.Importer, paths []string) ([]string, error) {
	var pkgs []*types.Package
	for _, path := range paths {
		pkg, err := release.Import(path)
		if err != nil {
			return nil, fmt.Errorf("import the released %s: %w", path, err)
		}
		pkgs = append(pkgs, pkg)
	}
	p := generate(pkgs)
	// This fails for API that the generator cannot express, such as a generic function.
	if failed := p.typeCheck(release); len(failed) > 0 {
		return nil, fmt.Errorf("the generated program does not compile against the release itself; extend generate.go:\n%s",
			strings.Join(failed, "\n"))
	}
	return p.typeCheck(current), nil
}
