package archtest

import (
	"crypto/sha256"
	"fmt"
	"go/ast"
	"go/constant"
	"go/types"
	"maps"
	"slices"
	"strings"
	"time"
)

// pins has the constant values in the source of declarations, by qualified name. A constant has one value. A function or
// a variable has each number in its source apart from -1, 0 and 1. The entries of a table have names of their own, such
// as "admission.ruleLevels[setAside]".
type pins map[string][]string

// pinsOf leaves out the constants of private types, which name cases and not amounts. The frozen snapshots cover those
// that are stored.
func (e *engine) pinsOf(declarations map[string]types.Object) pins {
	found := pins{}
	for name, object := range declarations {
		switch object := object.(type) {
		case *types.Const:
			if named, ok := object.Type().(*types.Named); !ok || named.Obj().Exported() {
				found[name] = []string{formatValue(object.Val(), object.Type())}
			}
		case *types.Var:
			e.addEntries(found, name, e.declarations[object])
		case *types.Func:
			e.addNumbers(found, name, e.declarations[object])
		}
	}
	return found
}

// addEntries adds a variable's constant entries by key, or its numbers if it has no such entry. A long list
// of numbers becomes one hash.
func (e *engine) addEntries(to pins, name string, source ast.Node) {
	before := len(to)
	for n := range ast.Preorder(source) {
		if entry, ok := n.(*ast.KeyValueExpr); ok && e.info.Types[entry.Value].Value != nil {
			key, value := name+"["+types.ExprString(entry.Key)+"]", e.info.Types[entry.Value]
			to[key] = append(to[key], formatValue(value.Value, value.Type))
		}
	}
	if len(to) == before {
		e.addNumbers(to, name, source)
	}
	if len(to[name]) > 32 {
		to[name] = []string{fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(strings.Join(to[name], " "))))}
	}
}

// addNumbers adds the value of each whole expression, such as 7*24*time.Hour, that uses none of the engine's named constants.
func (e *engine) addNumbers(to pins, name string, source ast.Node) {
	ast.Inspect(source, func(n ast.Node) (descend bool) {
		expr, _ := n.(ast.Expr)
		value := e.info.Types[expr]
		if value.Value == nil || value.Value.Kind() != constant.Int || e.namesDeclaration(expr) {
			return true
		}
		if text := formatValue(value.Value, value.Type); !slices.Contains([]string{"-1", "0", "1"}, text) {
			to[name] = append(to[name], text)
		}
		return false
	})
}

// namesDeclaration reports whether a constant expression depends on more than literals and other packages' constants.
func (e *engine) namesDeclaration(expr ast.Expr) bool {
	for n := range ast.Preorder(expr) {
		name, _ := n.(*ast.Ident)
		switch object := e.info.Uses[name].(type) {
		case *types.Var: // as in len(array)
			return true
		case *types.Const:
			if object.Pkg() != nil && strings.HasPrefix(object.Pkg().Path(), e.path) {
				return true
			}
		}
	}
	return false
}

// formatValue returns a value as one word.
func formatValue(value constant.Value, t types.Type) string {
	if t.String() == "time.Duration" { // a small one is a factor, as in d/2
		if n, _ := constant.Int64Val(value); time.Duration(n) >= time.Microsecond {
			return time.Duration(n).String()
		}
	}
	return strings.ReplaceAll(value.ExactString(), " ", `\x20`)
}

// parsePins reads lines of a name and its values. Lines with the same name add up.
func parsePins(text string) pins {
	found := pins{}
	for line := range strings.Lines(text) {
		if words := strings.Fields(line); len(words) > 0 {
			found[words[0]] = append(found[words[0]], words[1:]...)
		}
	}
	return found
}

// without removes other's values from p, and returns the rest and those of other's that p lacks. They must occur in the
// same order, so that two numbers cannot change places, but others may lie between them.
func (p pins) without(other pins) (rest, lacking pins) {
	rest, lacking = pins{}, maps.Clone(other)
	for name, values := range p {
		for _, value := range values {
			if len(lacking[name]) > 0 && lacking[name][0] == value {
				lacking[name] = lacking[name][1:]
			} else {
				rest[name] = append(rest[name], value)
			}
		}
	}
	maps.DeleteFunc(lacking, func(_ string, values []string) bool { return len(values) == 0 })
	return rest, lacking
}

// String returns the lines that parsePins reads, sorted by name.
func (p pins) String() string {
	var text strings.Builder
	for _, name := range slices.Sorted(maps.Keys(p)) {
		fmt.Fprintln(&text, name, strings.Join(p[name], " "))
	}
	return text.String()
}
