package e2e

import (
	"regexp"
	"strings"
	"testing"
)

// TestDistNodeTabs follows the Express page with each of its other tabs.
func TestDistNodeTabs(t *testing.T) {
	t.Parallel()
	for _, tab := range []string{"Hono", "Next.js"} {
		t.Run(tab, func(t *testing.T) {
			t.Parallel()
			task := newTask(t, newNewcomer(t))
			task.shell.export(t, "NEXT_TELEMETRY_DISABLED=1")
			task.followWithPackages(t, blocks(withTab(t, readPage(t, examplePage("express")), tab)))
		})
	}
}

var tabSet = regexp.MustCompile(`(?s)<!-- tabs -->\n.*?<!-- /tabs -->\n`)

// withTab returns a page as a reader sees it who chose this tab, or the first if name is empty. Lines keep their numbers.
func withTab(t *testing.T, page, name string) string {
	t.Helper()
	return tabSet.ReplaceAllStringFunc(page, func(set string) string {
		var kept strings.Builder
		chosen, found := false, false
		for line := range strings.Lines(set) {
			if heading, ok := strings.CutPrefix(line, "### "); ok {
				chosen = !found && (name == "" || heading == name+"\n")
				found = found || chosen
			}
			if !chosen {
				line = "\n"
			}
			kept.WriteString(line)
		}
		if !found {
			t.Fatalf("the page has no tab %q", name)
		}
		return kept.String()
	})
}
