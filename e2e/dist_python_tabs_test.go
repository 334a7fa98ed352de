package e2e

import "testing"

// TestDistPythonTabs follows the FastAPI page with each of its other tabs.
func TestDistPythonTabs(t *testing.T) {
	t.Parallel()
	for _, tab := range []string{"Flask", "Django", "Django REST framework"} {
		t.Run(tab, func(t *testing.T) {
			t.Parallel()
			task := newTask(t, newNewcomer(t))
			task.shell.export(t, "GUNICORN_CMD_ARGS=--no-control-socket") // it would be in the home directory
			task.followWithPackages(t, blocks(withTab(t, readPage(t, examplePage("fastapi")), tab)))
		})
	}
}
