package archtest

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

func TestMarkdownLinks(t *testing.T) {
	for _, link := range brokenLinks(t, os.DirFS("../../..")) {
		t.Errorf("broken link in %s", link)
	}
}

func TestMarkdownIndexListsEveryPage(t *testing.T) {
	docs := os.DirFS("../../../docs")
	index := readProse(t, docs, "README.md")
	for _, folder := range []string{".", "start", "guides", "operate", "reference"} {
		pages, err := fs.Glob(docs, path.Join(folder, "*.md"))
		if err != nil || len(pages) == 0 {
			t.Fatalf("no pages in docs/%s: %v", folder, err)
		}
		for _, page := range pages {
			if page != "README.md" && !strings.Contains(index, "("+page+")") {
				t.Errorf("add %s to the index, docs/README.md", page)
			}
		}
	}
}

// The README's blocks are run by tests, so the home page may only repeat them.
func TestMarkdownHomePageHasTheReadmesCode(t *testing.T) {
	blocks := func(name string) []string {
		page, err := os.ReadFile("../../../" + name)
		if err != nil {
			t.Fatal(err)
		}
		return regexp.MustCompile("(?s)```.*?```").FindAllString(string(page), 5)
	}
	if home, readme := blocks("docs/README.md"), blocks("README.md"); !slices.Equal(home, readme) {
		t.Errorf("the home page starts with %q, and the README with %q", home, readme)
	}
}

// Help texts, error messages, comments and deployment files send readers to the manual.
func TestMarkdownPathsInSourceFilesExist(t *testing.T) {
	for _, mention := range missingPages(t, os.DirFS("../../..")) {
		t.Errorf("no such page or heading in %s", mention)
	}
}

func TestMarkdownMissingPagesAreFound(t *testing.T) {
	got := missingPages(t, fstest.MapFS{
		"docs/guides/a.md": {Data: []byte("# A\n## Limits\n")},
		"main.go":          {Data: []byte("// See docs/guides/a.md and docs/a.md.")},
		"rules.yaml":       {Data: []byte("- docs/guides/a.md#limits\n- docs/guides/a.md#gone\n")},
	})
	want := []string{"main.go: docs/a.md", "rules.yaml: docs/guides/a.md#gone"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestMarkdownBrokenLinksAreFound(t *testing.T) {
	got := brokenLinks(t, fstest.MapFS{
		"a.md": {Data: []byte("# TLS, `max_wait`\n## Twice\n## Twice\n```sh\n# comment\n[x](fenced)\n```\n")},
		"docs/b.md": {Data: []byte("# B\n[x](../a.md#tls-max_wait) [x](../a.md#twice-1) [x](#b) [x](https://example.com) `f[T](code)`\n" +
			"![x](gone.png) [x](../a.md#comment) [x](#twice)")},
	})
	want := []string{"docs/b.md: gone.png", "docs/b.md: ../a.md#comment", "docs/b.md: #twice"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

var (
	fencedCode   = regexp.MustCompile("(?ms)^ *```.*?^ *```")
	inlineCode   = regexp.MustCompile("`[^`]*`")
	relativeLink = regexp.MustCompile(`\]\(([^):\s]+)\)`)
	heading      = regexp.MustCompile(`(?m)^#+ (.*)$`)
	punctuation  = regexp.MustCompile(`[^\pL\pN _-]`)
	pagePath     = regexp.MustCompile(`docs/[\w/-]+\.md(#[\w-]+)?`)
)

var (
	foreignDirs = []string{".git", "venv", ".venv", "node_modules"}
	outputDirs  = []string{"bin", "build", "dist", "site", ".mypy_cache"} // can hold copies of older sources
)

// missingPages returns the paths of the manual that a text file names and that do not exist.
func missingPages(t *testing.T, tree fs.FS) (missing []string) {
	t.Helper()
	err := fs.WalkDir(tree, ".", func(file string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && (slices.Contains(foreignDirs, d.Name()) || slices.Contains(outputDirs, d.Name())):
			return fs.SkipDir
		case !d.Type().IsRegular() || file == "internal/dev/archtest/links_test.go": // its fixtures name missing pages
			return nil
		}
		text, err := fs.ReadFile(tree, file)
		if err != nil || bytes.IndexByte(text, 0) >= 0 {
			return err
		}
		for _, page := range pagePath.FindAllString(string(text), -1) {
			if !linkResolves(t, tree, ".", page) {
				missing = append(missing, file+": "+page)
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return missing
}

// brokenLinks returns the relative inline links whose file or heading does not exist.
func brokenLinks(t *testing.T, tree fs.FS) (broken []string) {
	t.Helper()
	err := fs.WalkDir(tree, ".", func(page string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && slices.Contains(foreignDirs, d.Name()):
			return fs.SkipDir
		case path.Ext(page) != ".md":
			return nil
		}
		for _, m := range relativeLink.FindAllStringSubmatch(inlineCode.ReplaceAllString(readProse(t, tree, page), ""), -1) {
			if !linkResolves(t, tree, page, m[1]) {
				broken = append(broken, page+": "+m[1])
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return broken
}

func linkResolves(t *testing.T, tree fs.FS, page, link string) bool {
	t.Helper()
	file, anchor, _ := strings.Cut(link, "#")
	if file != "" {
		page = path.Join(path.Dir(page), file)
	}
	if _, err := fs.Stat(tree, page); err != nil {
		return false
	}
	return anchor == "" || anchors(readProse(t, tree, page))[anchor]
}

// anchors returns the IDs that GitHub gives to the headings.
func anchors(prose string) map[string]bool {
	ids := map[string]bool{}
	for _, m := range heading.FindAllStringSubmatch(prose, -1) {
		slug := strings.ReplaceAll(punctuation.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-")
		id := slug
		for n := 1; ids[id]; n++ {
			id = fmt.Sprintf("%s-%d", slug, n)
		}
		ids[id] = true
	}
	return ids
}

// readProse returns a page without its fenced code blocks.
func readProse(t *testing.T, tree fs.FS, page string) string {
	t.Helper()
	text, err := fs.ReadFile(tree, page)
	if err != nil {
		t.Fatal(err)
	}
	return fencedCode.ReplaceAllString(string(text), "")
}
