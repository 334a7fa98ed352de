package admission

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestFileMapListsEveryFile(t *testing.T) {
	doc, err := os.ReadFile("doc.go")
	if err != nil {
		t.Fatal(err)
	}
	files, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	_, fileMap, _ := strings.Cut(string(doc), "# Files")
	listed := regexp.MustCompile(`\w+\.go`).FindAllString(fileMap, -1)
	for _, name := range files {
		if name != "doc.go" && !strings.HasSuffix(name, "_test.go") && !slices.Contains(listed, name) {
			t.Errorf("add %s to the file map in doc.go", name)
		}
	}
	for _, name := range listed {
		if !slices.Contains(files, name) {
			t.Errorf("remove %s from the file map in doc.go", name)
		}
	}
}
