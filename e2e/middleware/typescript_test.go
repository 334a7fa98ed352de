package middleware

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/admitd/admit/e2e/harness"
	"github.com/admitd/admit/internal/dev/mark"
)

const noTelemetry = "NEXT_TELEMETRY_DISABLED=1"

func init() {
	register("typescript-express", adapter{command: nodeApp("express.mjs", "express")})
	register("typescript-hono", adapter{command: nodeApp("hono.mjs")})
	register("typescript-express4", adapter{command: nodeApp("express.mjs", "express4")})
	register("typescript-next", adapter{
		command:       nextApp,
		env:           []string{noTelemetry},
		notApplicable: map[string]string{"upgrade": "a route handler cannot accept a WebSocket"},
	})
}

// typeScriptSDK builds the SDK and returns its directory.
func typeScriptSDK(t *testing.T) string {
	harness.BuildTypeScriptSDK(t)
	return filepath.Join(harness.Root(t), "client", "typescript")
}

func nodeApp(file string, args ...string) func(*testing.T) []string {
	return func(t *testing.T) []string {
		return append([]string{"node", filepath.Join(typeScriptSDK(t), "test", "web", file)}, args...)
	}
}

// nextApp installs the SDK's package as a user would, and lets Next.js bundle it.
func nextApp(t *testing.T) []string {
	mark.Nightly(t, "installing and building Next.js takes a minute of CPU")
	sdk, dir := typeScriptSDK(t), t.TempDir()
	check(t, os.CopyFS(dir, os.DirFS(filepath.Join(sdk, "test", "web", "next"))))
	for _, args := range [][]string{
		{"cp", filepath.Join(sdk, "test", "web", "contract.mjs"), "."},
		{"npm", "install", "--ignore-scripts", "--prefer-offline", "--install-links", sdk},
		{"node_modules/.bin/next", "build"},
	} {
		cmd := exec.Command(args[0], args[1:]...)
		cmd.Dir, cmd.Env = dir, append(os.Environ(), noTelemetry)
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%q: %v\n%s", args, err, out)
		}
	}
	return []string{"node", filepath.Join(dir, "server.mjs")}
}
