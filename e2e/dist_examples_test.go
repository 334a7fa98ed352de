package e2e

import (
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/admitd/admit/e2e/harness"
)

// TestDistExamples finishes each example's task from its page and the release files, and must end with the example's files.
func TestDistExamples(t *testing.T) {
	t.Parallel()
	policies, _ := filepath.Glob(filepath.Join(harness.Root(t), "examples/*/policy.yaml"))
	if len(policies) == 0 {
		t.Fatal("found no examples")
	}
	for _, policy := range policies {
		name := filepath.Base(filepath.Dir(policy))
		if name == "campaign" || name == "replay" { // their pages run them in a checkout, without the packages
			continue
		}
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			task := newTask(t, newNewcomer(t))
			task.followWithPackages(t, exampleBlocks(t, name))
			task.checkFiles(t, name)
		})
	}
}

func examplePage(name string) string {
	switch name {
	case "webhooks":
		return "docs/guides/webhooks.md"
	case "jobs-python", "jobs-typescript":
		return "docs/start/ordered-jobs.md"
	}
	return "docs/start/" + name + ".md"
}

// exampleBlocks returns the blocks of an example's page, with the tab that shows the example.
func exampleBlocks(t *testing.T, name string) []block {
	t.Helper()
	var tab string
	if name == "jobs-typescript" {
		tab = "TypeScript"
	}
	return blocks(withTab(t, readPage(t, examplePage(name)), tab))
}

// checkFiles compares what the page has left with the example. A page links to its workload, which has its own test.
func (k *task) checkFiles(t *testing.T, name string) {
	t.Helper()
	k.run(t, "admitctl policy lint policy.yaml")
	files, _ := filepath.Glob(filepath.Join(harness.Root(t), "examples", name, "[a-z]*.*"))
	for _, file := range files {
		if file = filepath.Base(file); file == "workload.yaml" {
			continue
		}
		got, err := os.ReadFile(filepath.Join(k.dir, file))
		if want := k.local.Replace(readPage(t, "examples/"+name+"/"+file)); string(got) != want {
			t.Errorf("%s differs from what the page gives: %v\n%s", file, err, got)
		}
	}
}

// task follows a page on free ports, with a local provider.
type task struct {
	*newcomer
	local *strings.Replacer
	// servers has the address at which a command listens, by a part of its text.
	servers map[string]string
}

func newTask(t *testing.T, n *newcomer) *task {
	t.Helper()
	node, proxy, app, provider := harness.FreeAddr(t), harness.FreeAddr(t), harness.FreeAddr(t), startUnreliableModel(t)
	n.shell.export(t, "ADMIT_ADDR="+node, "ADMIT_GRPC_ADDR="+node, "ADMIT_HTTP_ADDR=127.0.0.1:0", "OPENAI_API_KEY=test",
		"ADMIT_PROXY_LISTEN="+proxy, "ADMIT_PROXY_GRPC_ADDR="+node, "ADMIT_PROXY_HTTP_ADDR=127.0.0.1:0")
	_, port, _ := net.SplitHostPort(app)
	return &task{
		newcomer: n,
		local: strings.NewReplacer(":8000", ":"+port, " 8000", " "+port, "(8000", "("+port, "=8000", "="+port,
			"127.0.0.1:7425", proxy, "https://api.openai.com", provider, "http://127.0.0.1:8080", provider),
		servers: map[string]string{"admitd --": node, "admitd proxy": proxy, " app": app, " receiver.py": app},
	}
}

func (k *task) follow(t *testing.T, b block) {
	t.Helper()
	switch name, text := b.file(); {
	case name != "":
		k.save(t, name, k.local.Replace(text))
	case b.lang == "sh":
		for _, line := range b.lines {
			k.run(t, k.local.Replace(line))
			k.awaitServer(t, line)
		}
	case b.lang == "console":
		for _, c := range b.commands(t) {
			k.expect(t, c)
		}
	default:
		t.Fatalf("line %d: cannot follow a block of %s without a file name", b.line, b.lang)
	}
}

// expect enters a command and compares its output. One that watches a worker is repeated until the output
// matches, and not again, because the worker may have moved on.
func (k *task) expect(t *testing.T, c command) {
	t.Helper()
	text, want := k.local.Replace(c.text), strings.Join(c.want, "\n")
	var got string
	if watchesWorker.MatchString(text) {
		harness.Eventually(2*time.Minute, func() bool { // a job may first have to wait for its retry
			got = k.run(t, text+" || true")
			return steady(got) == steady(want)
		})
	} else {
		got = k.run(t, text)
	}
	if steady(got) != steady(want) {
		t.Fatalf("line %d: $ %s\nwant:\n%s\ngot:\n%s", c.line, c.text, want, got)
	}
}

var (
	// watchesWorker matches the commands whose output depends on how far a running worker is.
	watchesWorker = regexp.MustCompile(`^(grep|admitctl bucket paused-keys|admitctl dead list|python progress.py) `)
	pausedRow     = regexp.MustCompile(`dead: \d+ (failures, last \w+) +in \S+`)
	diedAt        = regexp.MustCompile(`(?m)^\d{4}-\S+Z `)
	hostAndPID    = regexp.MustCompile(` \S+:\d+ `)
)

// steady removes what differs between runs from admitctl's tables: times, workers' names, the number of probes and column widths.
func steady(output string) string {
	if !strings.HasPrefix(output, "BUCKET ") && !strings.HasPrefix(output, "DIED ") {
		return output
	}
	output = hostAndPID.ReplaceAllString(output, " HOST:PID ")
	return columns.ReplaceAllString(diedAt.ReplaceAllString(pausedRow.ReplaceAllString(output, "$1"), ""), " ")
}

func (k *task) awaitServer(t *testing.T, command string) {
	t.Helper()
	for part, addr := range k.servers {
		if strings.HasSuffix(command, "&") && strings.Contains(command, part) {
			harness.WaitFor(t, time.Minute, command, func() bool {
				conn, err := net.Dial("tcp", addr)
				return err == nil && conn.Close() == nil
			})
		}
	}
}

// startUnreliableModel serves chat completions two at a time, and refuses every fifteenth call.
func startUnreliableModel(t *testing.T) (url string) {
	var calls atomic.Int64
	slots := make(chan struct{}, 2)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if calls.Add(1)%15 == 0 {
			w.WriteHeader(http.StatusTooManyRequests)
			return
		}
		slots <- struct{}{}
		time.Sleep(300 * time.Millisecond)
		<-slots
		_, _ = io.WriteString(w, `{"choices": [{"message": {"content": "Hello."}}], "usage": {"prompt_tokens": 9, "completion_tokens": 2}}`)
	}))
	t.Cleanup(server.Close)
	return server.URL
}
