package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const aliasFile = `package engine

import (
	"example.com/engine/internal/policy"
	clock "example.com/engine/internal/logtime"
)

type (
	PoolPolicy = policy.Pool
	Wall       = clock.Wall
	private    = policy.Lane
)
`

// rewrite runs the command on a generated file, and returns its new text.
func rewrite(t *testing.T, generated string) (string, error) {
	t.Helper()
	dir, file := filepath.Join(t.TempDir(), "engine"), filepath.Join(t.TempDir(), "gen.go")
	if err := os.Mkdir(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{filepath.Join(dir, "aliases.go"): aliasFile, file: generated} {
		if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	failed := run(dir, file)
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(text), failed
}

func TestInternalTypesBecomeAliases(t *testing.T) {
	got, err := rewrite(t, `package gen

import (
	engine "example.com/engine"
	logtime "example.com/engine/internal/logtime"
	policy1 "example.com/engine/internal/policy"
	"time"
)

func f(p []policy1.Pool, d time.Duration, _ engine.Op) logtime.Wall {
	return logtime.Wall(d) + p[0].Wall
}
`)
	const want = `func f(p []engine.PoolPolicy, d time.Duration, _ engine.Op) engine.Wall {
	return engine.Wall(d) + p[0].Wall
}
`
	if err != nil || !strings.HasSuffix(got, want) || strings.Contains(got, "/internal/") || !strings.Contains(got, `"time"`) {
		t.Errorf("got %s, %v", got, err)
	}
}

func TestTypeWithoutExportedAliasFails(t *testing.T) {
	_, err := rewrite(t, "package gen\n\nimport \"example.com/engine/internal/policy\"\n\nvar _ policy.Lane\n")
	if err == nil || !strings.Contains(err.Error(), "policy.Lane, which has no alias") {
		t.Errorf("got %v", err)
	}
}
