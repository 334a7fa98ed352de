package upgrade

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/admitd/admit/e2e/harness"
)

// TestReleaseReadme follows the release's README with the release. It then follows it again on that data with
// each version, and expects the same exit code from every command that is not an error with the release.
func TestReleaseReadme(t *testing.T) {
	release, current := versions(t)
	source := releaseSource(t)
	readme, err := os.ReadFile(filepath.Join(source, "README.md"))
	if err != nil {
		t.Fatal(err)
	}
	commands := shellCommands(strings.ReplaceAll(string(readme), `"$(mktemp -d)"`, "data")) // every run needs the same data
	first := newHome(t)
	for _, dir := range []string{"internal", "examples"} {
		if err := os.Symlink(filepath.Join(source, dir), filepath.Join(first.dir, dir)); err != nil {
			t.Fatal(err)
		}
	}
	first.follow(release, commands)
	want, got := first.copy().follow(release, commands), first.copy().follow(current, commands)
	t.Log("\n" + got)
	gotLines := strings.Split(got, "\n")
	for i, line := range strings.Split(want, "\n") {
		if !strings.HasPrefix(line, "exit 1:") && gotLines[i] != line {
			t.Errorf("got %q, but the release gives %q", gotLines[i], line)
		}
	}
	if !strings.Contains(got, "started: admitd") {
		t.Error("found no command that starts a node")
	}
}

// TestReleaseStartScripts runs `policy init` and `admitd proxy` with the release, spends some of the budgets, and
// runs the same two commands with the current version.
func TestReleaseStartScripts(t *testing.T) {
	release, current := versions(t)
	for _, starter := range []string{
		"openai --rpm 500 --tpm 200000",
		"openai --model gpt-4o:rpm=500,tpm=30000 --token-budget 100000",
		"anthropic --rpm 50 --itpm 30000 --otpm 8000 --token-budget 100000",
		"email --rps 10 --rpd 1000",
		"self-hosted",
	} {
		t.Run(starter, func(t *testing.T) {
			init := "policy init " + starter + " --pool api"
			provider, _, _ := strings.Cut(starter, " ")
			flag := map[string]string{"openai": "--provider openai", "anthropic": "--provider anthropic", "self-hosted": "--provider openai"}[provider]
			commands := []string{
				"admitctl " + init + " > policy.yaml",
				"admitd proxy --target https://api.openai.com " + flag + " --policy-file policy.yaml --pool api --tenant-header X-Tenant",
			}
			h := newHome(t)
			if want, got := h.follow(release, commands), h.follow(current, commands); got != want {
				t.Errorf("got:\n%s\nthe release gives:\n%s", got, want)
			}
		})
	}
}

var (
	shellBlock = regexp.MustCompile("(?s)```(sh|console)\n(.*?)```")
	// developerCommand builds, installs or tests the source, or runs a program of the reader's.
	developerCommand = regexp.MustCompile(`^(go build|go test|make|pip|python3|venv/|PYTHONPATH=)`)
)

func shellCommands(markdown string) (commands []string) {
	for _, block := range shellBlock.FindAllStringSubmatch(markdown, -1) {
		for line := range strings.Lines(strings.ReplaceAll(block[2], "\\\n", "")) {
			line, typed := strings.CutPrefix(strings.TrimSpace(line), "$ ")
			if (typed || block[1] == "sh") && !developerCommand.MatchString(line) {
				commands = append(commands, strings.Replace(line, "go run ./cmd/", "", 1))
			}
		}
	}
	return commands
}

// home is a user's home and working directory, which holds the default data directories.
type home struct {
	t   *testing.T
	dir string
}

func newHome(t *testing.T) home { return home{t, harness.Folder(t)} }

func (h home) copy() home {
	h.t.Helper()
	other := newHome(h.t)
	if out, err := exec.Command("cp", "-R", "-P", h.dir+"/.", other.dir).CombinedOutput(); err != nil {
		h.t.Fatalf("copy %s: %v: %s", h.dir, err, out)
	}
	return other
}

// follow runs commands, and returns a line with the result of each. Those of admitd keep running until it returns.
func (h home) follow(v version, commands []string) string {
	h.t.Helper()
	provider := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_, _ = fmt.Fprint(w, `{"usage": {"input_tokens": 10, "output_tokens": 5}}`)
	}))
	defer provider.Close()
	node, proxy := harness.FreeAddr(h.t), harness.FreeAddr(h.t)
	shell := func(script string) *exec.Cmd {
		cmd := exec.Command("bash", "-c", strings.ReplaceAll(script, "https://api.openai.com", provider.URL))
		cmd.Dir, cmd.Env = h.dir, []string{
			"PATH=" + filepath.Dir(v.admitctl) + ":" + filepath.Dir(v.admitd) + ":/usr/bin:/bin", "HOME=" + h.dir, "OPENAI_API_KEY=secret",
			"ADMIT_ADDR=" + node, "ADMIT_GRPC_ADDR=" + node, "ADMIT_HTTP_ADDR=127.0.0.1:0",
			"ADMIT_PROXY_LISTEN=" + proxy, "ADMIT_PROXY_GRPC_ADDR=127.0.0.1:0", "ADMIT_PROXY_HTTP_ADDR=127.0.0.1:0",
		}
		return cmd
	}
	var results strings.Builder
	var script string
	flush := func() { // consecutive commands share a shell, for its variables
		out, err := shell(script).Output()
		if err != nil {
			h.t.Fatalf("%s: %v", script, err)
		}
		results.Write(out)
		script = ""
	}
	for _, command := range commands {
		if !strings.HasPrefix(command, "admitd") {
			script += fmt.Sprintf("{ %s; } >>shell.log 2>&1; echo exit $?: '%[1]s'\n", command)
			continue
		}
		flush()
		defer h.startServer(v, shell("exec "+command)).Stop(timeout)
		if strings.HasPrefix(command, "admitd proxy") {
			h.callProxy(proxy)
		}
		fmt.Fprintln(&results, "started:", command)
	}
	flush()
	return results.String()
}

func (h home) startServer(v version, cmd *exec.Cmd) *harness.Process {
	h.t.Helper()
	log := filepath.Join(h.t.TempDir(), "admitd.log")
	server := harness.StartProcess(h.t, log, cmd)
	harness.WaitFor(h.t, timeout, "admitd to be ready", func() bool {
		running := server.Running()
		out, _ := os.ReadFile(log)
		if !running {
			h.t.Fatalf("the %s admitd exited:\n%s", v.name, out)
		}
		return strings.Contains(string(out), " is ready:")
	})
	return server
}

func (h home) callProxy(addr string) {
	h.t.Helper()
	body := `{"model": "gpt-4o", "max_tokens": 5, "messages": [{"role": "user", "content": "Hello"}]}`
	req, err := http.NewRequestWithContext(h.t.Context(), http.MethodPost, "http://"+addr+"/v1/messages", strings.NewReader(body))
	if err != nil {
		h.t.Fatal(err)
	}
	req.Header.Set("X-Tenant", "acme")
	req.Header.Set("Content-Type", "application/json")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		h.t.Fatal(err)
	}
	if _ = resp.Body.Close(); resp.StatusCode != http.StatusOK {
		h.t.Fatalf("the proxy returned %s", resp.Status)
	}
}
