package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path"
	"strings"
)

const (
	enginePkg    = "admission"
	referencePkg = "admission/internal/reference"
)

// property is a test that checks random histories.
type property struct {
	pkg, test string
}

// findProperties returns the property tests of the engine and of the packages below it.
func findProperties(module fs.FS) ([]property, error) {
	var found []property
	err := fs.WalkDir(module, enginePkg, func(name string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(name, "_test.go") {
			return err
		}
		source, err := fs.ReadFile(module, name)
		if err != nil {
			return err
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, source, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		for _, decl := range file.Decls {
			if test, ok := decl.(*ast.FuncDecl); ok && isTest(test.Name.Name) && isRandom(test) {
				found = append(found, property{path.Dir(name), test.Name.Name})
			}
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("find the property tests, from the repository's root: %w", err)
	}
	return found, nil
}

func isTest(name string) bool { return strings.HasPrefix(name, "Test") && name != "TestMain" }

// isRandom reports whether a test draws random inputs: with rapid, from package seeds, or through a helper that does.
func isRandom(test *ast.FuncDecl) (random bool) {
	ast.Inspect(test, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.SelectorExpr:
			from, ok := n.X.(*ast.Ident)
			random = random || (ok && (from.Name == "seeds" || from.Name == "rapid" && n.Sel.Name == "Check"))
		case *ast.Ident:
			random = random || n.Name == "withHistory" || n.Name == "checkLaw" || n.Name == "eachScheduleSeed"
		}
		return true
	})
	return random
}
