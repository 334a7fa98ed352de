package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// module is the import graph of the Go module. Packages are named by their directories, such as internal/proxy.
type module struct {
	root     string
	packages map[string]*goPackage
}

// goPackage has the fields of `go list -json` that matter here.
type goPackage struct {
	ImportPath                            string
	Module                                struct{ Path string }
	Deps, TestImports, XTestImports       []string
	EmbedFiles, TestGoFiles, XTestGoFiles []string
}

func loadModule(root string) (*module, error) {
	out, err := output(root, "go", "list", "-e", "-json=ImportPath,Module,Deps,TestImports,XTestImports,EmbedFiles,TestGoFiles,XTestGoFiles", "./...")
	if err != nil {
		return nil, err
	}
	m := &module{root: root, packages: map[string]*goPackage{}}
	for list := json.NewDecoder(bytes.NewReader(out)); list.More(); {
		p := new(goPackage)
		if err := list.Decode(p); err != nil {
			return nil, fmt.Errorf("read the output of go list: %w", err)
		}
		prefix := p.Module.Path + "/"
		for _, imports := range [][]string{p.Deps, p.TestImports, p.XTestImports} {
			for i := range imports {
				imports[i] = strings.TrimPrefix(imports[i], prefix)
			}
		}
		m.packages[strings.TrimPrefix(p.ImportPath, prefix)] = p
	}
	return m, nil
}

// owner returns the package that a file belongs to, or "". compiled means that its importers are affected too.
func (m *module) owner(file string) (dir string, compiled bool) {
	for dir = path.Dir(file); dir != "."; dir = path.Dir(dir) {
		if p := m.packages[dir]; p != nil {
			name := strings.TrimPrefix(file, dir+"/")
			isSource := path.Dir(name) == "." && path.Ext(name) == ".go" && !strings.HasSuffix(name, "_test.go")
			return dir, isSource || slices.Contains(p.EmbedFiles, name)
		}
	}
	return "", false
}

// builtFrom reports whether the package in dir is, or depends on, another.
func (m *module) builtFrom(dir, other string) bool {
	p := m.packages[dir]
	return dir == other || p != nil && slices.Contains(p.Deps, other)
}

// testedWith is builtFrom for the package's tests.
func (m *module) testedWith(dir, other string) bool {
	p := m.packages[dir]
	return slices.ContainsFunc(slices.Concat([]string{dir}, p.TestImports, p.XTestImports), func(in string) bool { return m.builtFrom(in, other) })
}

// testsRead reports whether the package's tests name a relative path into a top-level file or directory.
func (m *module) testsRead(dir, top string) bool {
	p := m.packages[dir]
	return slices.ContainsFunc(slices.Concat(p.TestGoFiles, p.XTestGoFiles), func(name string) bool {
		return bytes.Contains(m.read(path.Join(dir, name)), []byte("../"+top))
	})
}

var testFunc = regexp.MustCompile(`(?m)^func (Test\w+)\(t `)

// testsIn returns the names of the tests that a file declares.
func (m *module) testsIn(file string) (names []string) {
	for _, match := range testFunc.FindAllSubmatch(m.read(file), -1) {
		names = append(names, string(match[1]))
	}
	return names
}

// read returns nothing for a deleted file.
func (m *module) read(file string) []byte {
	text, _ := os.ReadFile(filepath.Join(m.root, file))
	return text
}
