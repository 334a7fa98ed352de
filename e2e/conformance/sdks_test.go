package conformance

import (
	"os/exec"
	"sync"
	"testing"

	"github.com/admitd/admit/e2e/harness"
)

const (
	pythonDir     = "../../client/python/"
	typescriptDir = "../../client/typescript/"
)

// sdks maps each SDK to a function that builds its driver and returns the command line.
var sdks = map[string]func(*testing.T) []string{
	"go":      func(t *testing.T) []string { return []string{harness.Program(t, "e2e/conformance/driver")} },
	"python":  pythonDriver("sync"),
	"asyncio": pythonDriver("asyncio"),
	"typescript": func(t *testing.T) []string {
		buildTypeScript(t)
		return []string{"node", typescriptDir + "test/conformance-driver.mjs"}
	},
}

var (
	buildPython     = makeOnce(pythonDir, "deps", "python3", "-c", "import ensurepip, sys; assert sys.version_info >= (3, 11)")
	buildTypeScript = makeOnce(typescriptDir, "build", "npm", "--version")
)

func pythonDriver(mode string) func(*testing.T) []string {
	return func(t *testing.T) []string {
		buildPython(t)
		return []string{pythonDir + ".venv/bin/python", pythonDir + "tests/conformance_driver.py", mode}
	}
}

// makeOnce returns a function that makes a target, or skips the test if probe fails.
func makeOnce(dir, target string, probe ...string) func(*testing.T) {
	installed := sync.OnceValue(exec.Command(probe[0], probe[1:]...).Run)
	build := sync.OnceValues(exec.Command("make", "-C", dir, target).CombinedOutput)
	return func(t *testing.T) {
		if err := installed(); err != nil {
			harness.Missing(t, "%q: %v", probe, err)
		}
		if out, err := build(); err != nil {
			t.Fatalf("make -C %s %s: %v\n%s", dir, target, err, out)
		}
	}
}
