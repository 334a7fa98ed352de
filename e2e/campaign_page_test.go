package e2e

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/admitd/admit/e2e/harness"
	"github.com/admitd/admit/internal/dev/mark"
)

const (
	campaignPage    = "docs/guides/campaigns.md"
	campaignExample = "examples/bulk-email"
)

func TestDocsCampaignShowsItsFiles(t *testing.T) {
	t.Parallel()
	shown := map[string]string{}
	for _, b := range blocks(readPage(t, campaignPage)) {
		name, text := b.file()
		shown[name] = text
	}
	for _, name := range []string{"email.yaml", "worker.py", "worker.mts", "main.go"} {
		if shown[name] != readPage(t, campaignExample+"/"+name) {
			t.Errorf("%s does not show %s/%s as it is", campaignPage, campaignExample, name)
		}
	}
}

// TestDocsCampaign follows the page with fewer jobs, and with this tree's programs and Python SDK.
func TestDocsCampaign(t *testing.T) {
	mark.Slow(t, "runs the guide's worker")
	t.Parallel()
	path := []string{
		filepath.Dir(harness.PythonSDK(t)), filepath.Dir(harness.Binary(t, "admitctl")), filepath.Dir(harness.Binary(t, "admitd")), os.Getenv("PATH"),
	}
	n := &newcomer{dir: harness.Folder(t)}
	n.shell = openTerminal(t, n.dir, "PATH="+strings.Join(path, ":"), "XDG_CACHE_HOME="+n.dir, "no_proxy=*")
	task := newTask(t, n)
	task.servers[" provider.py"] = task.local.Replace("127.0.0.1:8000")
	task.save(t, "provider.py", task.local.Replace(readPage(t, campaignExample+"/provider.py")))
	smaller := strings.NewReplacer("1000000", "10000", "--dedupe", "--dedupe 2> progress.log")
	for _, b := range blocks(smaller.Replace(withTab(t, readPage(t, campaignPage), "Python"))) {
		if b.section != "Install" {
			b.lines = slices.DeleteFunc(b.lines, func(line string) bool { return strings.Contains(line, "pip install") })
			task.follow(t, b)
		}
	}
	task.run(t, "admitctl policy lint email.yaml")
}

// campaignWorker builds one of the page's workers, and returns its command line.
func campaignWorker(t *testing.T, language, dir string) []string {
	t.Helper()
	example := filepath.Join(harness.Root(t), campaignExample)
	switch language {
	case "python":
		return []string{harness.PythonSDK(t), filepath.Join(example, "worker.py")}
	case "go":
		return []string{harness.Program(t, campaignExample)}
	}
	harness.BuildTypeScriptSDK(t)
	n := &newcomer{dir: dir, shell: openTerminal(t, dir, "EXAMPLE="+example, "SDK="+filepath.Join(harness.Root(t), "client/typescript"))}
	n.run(t, `mkdir -p node_modules/@admitd && ln -s "$SDK" node_modules/@admitd/client`,
		`"$SDK/node_modules/.bin/tsc" --noCheck --noResolve --lib es5 --module nodenext --outDir . "$EXAMPLE/worker.mts"`) // make lint checks its types
	return []string{"node", filepath.Join(dir, "worker.mjs")}
}
