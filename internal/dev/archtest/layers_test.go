package archtest

import (
	"strings"
	"testing"
)

func TestLayers(t *testing.T) {
	pkgs, err := goList(moduleRoot(t), "./...")
	if err != nil {
		t.Fatal(err)
	}
	for _, wrong := range checkLayers(pkgs) {
		t.Error(wrong)
	}
}

// TestLayersBite shows what the order refuses and what it lets pass.
func TestLayersBite(t *testing.T) {
	const m = modulePath + "/"
	tests := []struct {
		name string
		pkg  goPackage
		want []string // parts of each line, in order
	}{
		{"downwards, sideways and to other modules", goPackage{ImportPath: m + "server",
			Imports: []string{m + "raftstore", m + "server/forward", m + "admission", "google.golang.org/grpc"}}, nil},
		{"the store with the server", goPackage{ImportPath: m + "raftstore/peer", Imports: []string{m + "server"}},
			[]string{"raftstore/peer imports " + m + "server, which is in a higher layer"}},
		{"shared code with the client and a program", goPackage{ImportPath: m + "internal/share",
			Imports: []string{m + "client", m + "cmd/admitd"}}, []string{"imports " + m + "client", "imports " + m + "cmd/admitd"}},
		{"the engine with shared code", goPackage{ImportPath: m + "admission", Imports: []string{m + "internal/clock"}},
			[]string{"admission imports " + m + "internal/clock"}},
		{"the engine's test with a helper", goPackage{ImportPath: m + "admission", TestImports: []string{m + "internal/dev/mark"}}, nil},
		{"the client's test with the server", goPackage{ImportPath: m + "client", XTestImports: []string{m + "server"}},
			[]string{"a test of " + m + "client imports " + m + "server"}},
		{"the client with the engine behind shared code", goPackage{ImportPath: m + "client/middleware",
			Imports: []string{m + "internal/policy"}, Deps: []string{m + "admission"}}, []string{"depends on the engine"}},
		{"a new top-level folder", goPackage{ImportPath: m + "misc"}, []string{"misc is in no layer"}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			wantLines(t, checkLayers([]goPackage{tt.pkg}), tt.want)
		})
	}
}

// wantLines checks that each line of got has its part of want, in order.
func wantLines(t *testing.T, got, want []string) {
	t.Helper()
	if len(got) != len(want) {
		t.Fatalf("got %d lines, want %d:\n%s", len(got), len(want), strings.Join(got, "\n"))
	}
	for i, part := range want {
		if !strings.Contains(got[i], part) {
			t.Errorf("line %d is %q, want it to say %q", i+1, got[i], part)
		}
	}
}
