package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"slices"
	"strings"
	"testing"
)

const released = `package api
type Time int64
type Span int64
func (t Time) Add(s Span) Time { return t }
type Base struct{ ID string }
type Policy struct { Base; Name string; TTL Span; private int }
func (p *Policy) Validate(level ...int) error { return nil }
type Command interface{ command() }
func (*Policy) command() {}
type Store interface{ Apply(Command) error }
type Names = []string
const Never Time = -1
const Max, Huge, Ratio, Prefix = 10, 1 << 70, 0.1, "p"
var Default Policy
func Parse(text string) (Time, error) { return 0, nil }
`

// sources is an importer of one-file packages.
type sources struct {
	files  map[string]string
	loaded map[string]*types.Package
}

func newSources(api, internal string) sources {
	return sources{map[string]string{"m/api": api, "m/api/internal/moved": internal}, map[string]*types.Package{}}
}

func (s sources) Import(path string) (*types.Package, error) {
	if s.loaded[path] == nil {
		fset := token.NewFileSet()
		file, err := parser.ParseFile(fset, path, s.files[path], 0)
		if err != nil {
			return nil, err
		}
		if s.loaded[path], err = (&types.Config{Importer: s}).Check(path, fset, []*ast.File{file}, nil); err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
	}
	return s.loaded[path], nil
}

func brokenSubjects(t *testing.T, current sources) []string {
	t.Helper()
	breaks, err := compare(newSources(released, ""), current, []string{"m/api"})
	if err != nil {
		t.Fatal(err)
	}
	for i, b := range breaks {
		breaks[i], _, _ = strings.Cut(strings.TrimPrefix(b, "- "), ": ")
	}
	return breaks
}

// TestCompare makes each change in place, and again after the package has moved behind aliases.
func TestCompare(t *testing.T) {
	const aliases = `package api
import "m/api/internal/moved"
type (Time = moved.Time; Span = moved.Span; Base = moved.Base; Policy = moved.Policy)
type (Command = moved.Command; Store = moved.Store; Names = moved.Names)
const Never, Max, Huge, Ratio, Prefix = moved.Never, moved.Max, moved.Huge, moved.Ratio, moved.Prefix
var Default, Parse = moved.Default, moved.Parse
`
	for _, tc := range []struct{ name, old, new, want string }{
		{"no change", "", "", ""},
		{"new field", "private int", "Added bool", ""},
		{"new method of a sealed interface", "command() }", "command(); Validate(...int) error }", ""},
		{"removed field", "Name string;", "", "api.Policy.Name"},
		{"retyped field", "TTL Span", "TTL int64", "api.Policy.TTL"},
		{"field that became promoted", "ID string }\ntype Policy struct { Base; Name string;", "ID, Name string }\ntype Policy struct { Base;", "api.Policy.Name"},
		{"field that is no longer promoted", "{ Base;", "{ Base Base;", "api.Policy.ID"},
		{"lost comparability", "private int", "private []int", "api.Policy (comparable)"},
		{"removed method", "Add(", "add(", "api.Time.Add"},
		{"retyped method", "level ...int", "level []int", "api.Policy.Validate"},
		{"pointer receiver", "(t Time) Add(s Span) Time { return t", "(t *Time) Add(s Span) Time { return *t", "api.Time.Add"},
		{"underlying type", "Span int64", "Span int32", "api.Span"},
		{"merged types", "Span int64", "Span = Time", "api.Time, api.Span"},
		{"alias target", "= []string", "[]string", "api.Names"},
		{"lost implementation", "func (*Policy) command() {}", "", "*api.Policy (implements api.Command)"},
		{"new interface method", "Apply(Command) error", "Apply(Command) error; Close()", "api.Store (implemented by callers)"},
		{"removed interface method", "Apply(Command) error", "", "api.Store.Apply"},
		{"constant value", "Time = -1", "Time = -2", "api.Never (value -1)"},
		{"fraction", "0.1", "0.2", "api.Ratio (value 1.0/10)"},
		{"retyped constant", "Never Time", "Never Span", "api.Never"},
		{"constant that became untyped", "Never Time", "Never", "api.Never"},
		{"constant that became typed", "= 10,", "= int(10),", "api.Max (untyped)"},
		{"retyped variable", "Default Policy", "Default *Policy", "api.Default"},
		{"retyped function", "text string", "text []byte", "api.Parse"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			changed := strings.Replace(released, tc.old, tc.new, 1)
			if got := strings.Join(brokenSubjects(t, newSources(changed, "")), ", "); got != tc.want {
				t.Errorf("in place: got %q, want %q", got, tc.want)
			}
			moved := strings.Replace(changed, "package api", "package moved", 1)
			if got := strings.Join(brokenSubjects(t, newSources(aliases, moved)), ", "); got != tc.want {
				t.Errorf("behind aliases: got %q, want %q", got, tc.want)
			}
		})
	}
}

func TestRemovedDeclarations(t *testing.T) {
	for _, name := range []string{"Parse", "Default", "Store", "Never"} {
		got := brokenSubjects(t, newSources(strings.Replace(released, name, "Renamed", 1), ""))
		if !slices.Contains(got, "api."+name) {
			t.Errorf("without %s: got %q", name, got)
		}
	}
}

func TestUnsupportedAPIIsAnError(t *testing.T) {
	api := newSources("package api\ntype hidden int\nfunc New() hidden { return 0 }", "")
	if _, err := compare(api, api, []string{"m/api"}); err == nil || !strings.Contains(err.Error(), "api.New") {
		t.Errorf("got %v, want an error that names api.New", err)
	}
}
