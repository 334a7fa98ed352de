package conformance

import (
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
		harness.BuildTypeScriptSDK(t)
		return []string{"node", typescriptDir + "test/conformance-driver.mjs"}
	},
}

func pythonDriver(mode string) func(*testing.T) []string {
	return func(t *testing.T) []string {
		return []string{harness.PythonSDK(t), pythonDir + "tests/conformance_driver.py", mode}
	}
}
