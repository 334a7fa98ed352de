package e2e

import (
	"testing"

	"github.com/admitd/admit/e2e/harness"
)

// TestDistLanguageTabs follows the task pages that have a tab for each language.
func TestDistLanguageTabs(t *testing.T) {
	t.Parallel()
	distDir(t)
	for _, page := range []string{"plans", "job-data"} {
		for _, tab := range []string{"Python", "TypeScript"} {
			t.Run(page+"/"+tab, func(t *testing.T) {
				t.Parallel()
				var database string
				if page == "job-data" {
					database = harness.StartPostgres(t) // first, because it ends only after its clients
				}
				task := newTask(t, newNewcomer(t))
				task.shell.export(t, "DATABASE_URL="+database)
				task.followWithPackages(t, blocks(withTab(t, readPage(t, examplePage(page)), tab)))
			})
		}
	}
}
