package archtest

import (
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

func TestMarkdownReadmeListsEveryPage(t *testing.T) {
	tree := os.DirFS("../../..")
	pages, err := fs.Glob(tree, "docs/*.md")
	if err != nil {
		t.Fatal(err)
	}
	readme := readProse(t, tree, "README.md")
	for _, page := range pages {
		if !strings.Contains(readme, "("+page+")") {
			t.Errorf("add %s to the documentation table in README.md", page)
		}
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
)

// brokenLinks returns the relative inline links whose file or heading does not exist.
func brokenLinks(t *testing.T, tree fs.FS) (broken []string) {
	t.Helper()
	err := fs.WalkDir(tree, ".", func(page string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && slices.Contains([]string{".git", "venv", ".venv", "node_modules"}, d.Name()):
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
