package archtest

import (
	"go/ast"
	"go/build"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"slices"
	"strings"
)

// engine is the type-checked source of a package and of the packages below it that it imports.
type engine struct {
	path, dir string
	fset      *token.FileSet
	info      *types.Info
	others    types.Importer
	packages  map[string]*types.Package
	// declarations has the source of each function, method, type, constant and variable outside a function.
	declarations map[types.Object]ast.Node
}

// loadEngine reads the package with the given import path from dir. exports has the types of all other packages.
func loadEngine(path, dir string, exports exportFiles) (*engine, error) {
	e := &engine{
		path: path, dir: dir, fset: token.NewFileSet(),
		info: &types.Info{
			Types: map[ast.Expr]types.TypeAndValue{},
			Defs:  map[*ast.Ident]types.Object{},
			Uses:  map[*ast.Ident]types.Object{},
		},
		packages:     map[string]*types.Package{},
		declarations: map[types.Object]ast.Node{},
	}
	e.others = importer.ForCompiler(e.fset, "gc", exports.open)
	_, err := e.Import(path)
	return e, err
}

// Import implements types.Importer. It checks the engine's packages from source, so that they share their objects.
func (e *engine) Import(path string) (*types.Package, error) {
	below, inEngine := strings.CutPrefix(path, e.path)
	if !inEngine {
		return e.others.Import(path)
	}
	if pkg := e.packages[path]; pkg != nil {
		return pkg, nil
	}
	listed, err := build.ImportDir(filepath.Join(e.dir, below), 0)
	if err != nil {
		return nil, err
	}
	var files []*ast.File
	for _, name := range listed.GoFiles {
		file, err := parser.ParseFile(e.fset, filepath.Join(listed.Dir, name), nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		files = append(files, file)
	}
	pkg, err := (&types.Config{Importer: e}).Check(path, e.fset, files, e.info)
	if err != nil {
		return nil, err
	}
	e.packages[path] = pkg
	for _, file := range files {
		ast.Inspect(file, e.noteDeclaration)
	}
	return pkg, nil
}

func (e *engine) noteDeclaration(n ast.Node) (descend bool) {
	switch n := n.(type) {
	case *ast.FuncDecl:
		e.declarations[e.info.Defs[n.Name]] = n
	case *ast.TypeSpec:
		e.declarations[e.info.Defs[n.Name]] = n
	case *ast.ValueSpec:
		for _, name := range n.Names {
			e.declarations[e.info.Defs[name]] = n
		}
	default:
		return true
	}
	return false
}

// reachable returns the declarations that the named functions refer to, directly or not, by qualified name. A call
// through an interface or a type parameter counts for the method of that name in every reachable type.
func (e *engine) reachable(roots ...string) map[string]types.Object {
	found, dynamic := map[string]types.Object{}, map[string]bool{}
	var visit func(types.Object)
	visit = func(object types.Object) {
		if f, ok := object.(*types.Func); ok {
			object = f.Origin()
			if receiver := f.Signature().Recv(); receiver != nil && types.IsInterface(receiver.Type()) {
				dynamic[f.Name()] = true
			}
		}
		source := e.declarations[object]
		if source == nil || found[qualifiedName(object)] != nil {
			return
		}
		found[qualifiedName(object)] = object
		for n := range ast.Preorder(source) {
			if name, ok := n.(*ast.Ident); ok {
				visit(e.info.Uses[name])
			}
		}
	}
	for before := -1; len(found) > before; {
		before = len(found)
		for object := range e.declarations {
			owner := receiverOf(object)
			if slices.Contains(roots, qualifiedName(object)) || owner != nil && dynamic[object.Name()] && found[qualifiedName(owner)] != nil {
				visit(object)
			}
		}
	}
	return found
}

// qualifiedName returns a name such as "admission.serveLimit" or "admission.State.Apply".
func qualifiedName(object types.Object) string {
	if owner := receiverOf(object); owner != nil {
		return qualifiedName(owner) + "." + object.Name()
	}
	return object.Pkg().Name() + "." + object.Name()
}

// receiverOf returns the type that a method belongs to, or nil for any other declaration.
func receiverOf(object types.Object) types.Object {
	f, ok := object.(*types.Func)
	if !ok || f.Signature().Recv() == nil {
		return nil
	}
	receiver := f.Signature().Recv().Type()
	if pointer, ok := receiver.(*types.Pointer); ok {
		receiver = pointer.Elem()
	}
	return types.Unalias(receiver).(*types.Named).Obj()
}
