package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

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
	for _, name := range []string{"email.yaml", "schedule.py", "progress.py", "worker.py", "worker.mts", "main.go"} {
		if shown[name] != readPage(t, campaignExample+"/"+name) {
			t.Errorf("%s does not show %s/%s as it is", campaignPage, campaignExample, name)
		}
	}
}

// TestDocsCampaign follows the page with fewer jobs, and with this tree's programs and Python SDK.
func TestDocsCampaign(t *testing.T) {
	mark.Slow(t, "runs the guide's worker")
	t.Parallel()
	withAndWithoutRoles(t, "email", followCampaign)
}

func followCampaign(t *testing.T, secure func(*task)) {
	smaller := strings.NewReplacer("1000000", "10000", "--dedupe", "--dedupe 2> progress.log")
	page := smaller.Replace(readPage(t, campaignPage))
	path := []string{
		filepath.Dir(harness.PythonSDK(t)), filepath.Dir(harness.Binary(t, "admitctl")), filepath.Dir(harness.Binary(t, "admitd")), os.Getenv("PATH"),
	}
	n := &newcomer{dir: harness.Folder(t)}
	n.shell = openTerminal(t, n.dir, "PATH="+strings.Join(path, ":"), "XDG_CACHE_HOME="+n.dir, "no_proxy=*")
	task := newTask(t, n)
	secure(task)
	task.servers[" provider.py"] = task.local.Replace("127.0.0.1:8000")
	task.save(t, "provider.py", task.local.Replace(readPage(t, campaignExample+"/provider.py")))
	for _, b := range blocks(withTab(t, page, "Python")) {
		if b.section != "Install" {
			task.follow(t, b)
		}
	}
	task.run(t, "admitctl policy lint email.yaml")
}

// emailPolicy returns the page's policy and its permit_ttl. A machine that runs many tests at once can stall a worker for longer
// than that, which repeats emails. So only the nightly keeps the page's value.
func emailPolicy(t testing.TB) (policy string, ttl time.Duration) {
	policy = readPage(t, campaignExample+"/email.yaml")
	setting := regexp.MustCompile(`permit_ttl: (\w+)`)
	if !mark.IsNightly() && !*fullSize {
		policy = setting.ReplaceAllString(policy, "permit_ttl: 30s")
	}
	ttl, err := time.ParseDuration(setting.FindStringSubmatch(policy)[1])
	if err != nil {
		t.Fatal(err)
	}
	return policy, ttl
}

// emailWorker builds one of the page's workers, and returns its command line.
func emailWorker(t testing.TB, language, dir string) []string {
	t.Helper()
	example := filepath.Join(harness.Root(t), campaignExample)
	switch language {
	case "python":
		return []string{harness.PythonSDK(t), filepath.Join(example, "worker.py")}
	case "go":
		return []string{harness.Program(t, campaignExample)}
	}
	harness.BuildTypeScriptSDK(t)
	build := exec.Command("sh", "-ec", `mkdir -p node_modules/@admitd && ln -s "$SDK" node_modules/@admitd/client
"$SDK/node_modules/.bin/tsc" --noCheck --noResolve --lib es5 --module nodenext --outDir . "$EXAMPLE/worker.mts"`) // make lint checks its types
	build.Dir, build.Env = dir, append(os.Environ(), "EXAMPLE="+example, "SDK="+filepath.Join(harness.Root(t), "client/typescript"))
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("build %s: %v\n%s", campaignExample, err, out)
	}
	return []string{"node", filepath.Join(dir, "worker.mjs")}
}
