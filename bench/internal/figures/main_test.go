package main

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
)

func TestThePagesRepeatTheCurrentFigures(t *testing.T) {
	const root = "../../.."
	for target, name := range targets {
		want, err := render(root, name)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := os.ReadFile(filepath.Join(root, target)); err != nil || !bytes.Contains(got, want) {
			t.Errorf("%s differs from bench/README.md (%v); run make -C bench figures", target, err)
		}
	}
}
