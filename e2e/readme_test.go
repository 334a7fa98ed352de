package e2e

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/admitd/admit/e2e/harness"
)

// TestDocsReadme runs the README and then the quick start in two shells, on free
// ports, and compares the output with what the pages show.
func TestDocsReadme(t *testing.T) {
	t.Parallel()
	r := newReader(t, harness.Root(t))
	if !followPage(t, "README.md", r.follow) {
		return
	}
	r.stop(t)
	if !followPage(t, "docs/start/quickstart.md", r.follow) {
		return
	}
	t.Run("commands in the prose", func(t *testing.T) { r.mentioned(t, readPage(t, "README.md")+readPage(t, "docs/start/quickstart.md")) })
	t.Run("what it prints to try next works", r.tryNext)
	t.Run("what it leaves is ignored by git", func(t *testing.T) { checkLeftovers(t, r.dir, r.ignore) })
	t.Run("Ctrl-C stops the node", r.stop)
}

// reader is a newcomer who does what the README says.
type reader struct {
	dir    string    // where the module seems to be
	ignore []string  // what git ignores there
	tools  string    // stand-ins for programs
	node   *terminal // where admitd runs
	shell  *terminal // where everything else is typed
	addr   string    // where the node is, in place of readmeAddr
	next   []string  // what the node printed to try next
	output []string  // of the last pasted block
}

// readmeAddr is the default address, which a test can't count on being free.
const readmeAddr = "127.0.0.1:7420"

func newReader(t *testing.T, root string) *reader {
	t.Helper()
	dir := harness.Folder(t)
	r := &reader{dir: filepath.Join(dir, "admit"), tools: filepath.Join(dir, "tools")}
	r.ignore = ignoredNames(t, root)
	linkModule(t, root, r.dir, r.ignore)
	env := installGo(t, root, r.tools)
	r.shell = openTerminal(t, r.dir, env...)
	r.node = openTerminal(t, r.dir, append(env, "XDG_STATE_HOME="+filepath.Join(dir, "state"), "TMPDIR="+dir,
		"ADMIT_GRPC_ADDR=127.0.0.1:0", "ADMIT_HTTP_ADDR=127.0.0.1:0")...)
	return r
}

// follow does what a block says. A kind of block that it can't try is an error,
// so that none is added untried.
func (r *reader) follow(t *testing.T, b block) {
	text := strings.Join(b.lines, "\n")
	switch {
	case b.lang == "sh" && strings.HasPrefix(text, "go run ./cmd/admitd"):
		r.start(t, text)
	case b.lang == "sh" && text == "make test": // a dry run, since CI runs those tests itself
		r.paste(t, text+" --dry-run")
	case b.section == "Try it": // client/python/tests/test_readme.py runs the example
	case b.lang == "sh":
		r.paste(t, text)
	case b.lang == "console":
		for _, c := range b.commands(t) {
			r.enter(t, c)
		}
	case b.lang == "text":
		if got := strings.Join(r.output, "\n"); got != text {
			t.Fatalf("want:\n%s\ngot:\n%s", text, got)
		}
	default:
		t.Errorf("line %d: nobody knows how to try this block", b.line)
	}
}

var ready = regexp.MustCompile(`^admitd is ready: gRPC on (127\.0\.0\.1:\d+), metrics on `)

// start runs the node, and tells the shell where it is.
func (r *reader) start(t *testing.T, text string) {
	r.addr, r.next = "", nil
	r.node.enter(t, text)
	for r.addr == "" {
		if m := ready.FindStringSubmatch(r.node.readLine(t)); m != nil {
			r.addr = m[1]
		}
	}
	for line := r.node.readLine(t); line != "" || r.next == nil; line = r.node.readLine(t) {
		if text, ok := strings.CutPrefix(line, "  "); ok {
			r.next = append(r.next, text)
		}
	}
	r.shell.export(t, "ADMIT_ADDR="+r.addr)
}

// paste enters commands, the last of which must succeed, and keeps their output.
func (r *reader) paste(t *testing.T, text string) {
	t.Helper()
	r.shell.enter(t, strings.ReplaceAll(text, readmeAddr, r.addr))
	var code int
	if r.output, code = r.shell.finish(t); code != 0 {
		t.Fatalf("%s\nexited with %d:\n%s", text, code, strings.Join(r.output, "\n"))
	}
}

// enter types a command and compares what is printed.
func (r *reader) enter(t *testing.T, c command) {
	t.Helper()
	r.paste(t, c.text)
	if !slices.Equal(r.output, c.want) {
		t.Fatalf("line %d: $ %s\nwant:\n%s\ngot:\n%s", c.line, c.text, strings.Join(c.want, "\n"), strings.Join(r.output, "\n"))
	}
}

// tryNext enters what the node printed. grpcurl is not something to require.
func (r *reader) tryNext(t *testing.T) {
	tried := 0
	for _, text := range r.next {
		if strings.HasPrefix(text, "grpcurl ") {
			continue
		}
		if tried > 0 { // go run takes seconds, and once shows that it works
			text = strings.Replace(text, "go run ./cmd/admitctl", "admitctl", 1)
		}
		r.shell.enter(t, text)
		if got, code := r.shell.finish(t); code != 0 {
			t.Errorf("%s\nended with code %d:\n%s", text, code, strings.Join(got, "\n"))
		}
		tried++
	}
	if tried == 0 {
		t.Errorf("nothing to try among %q", r.next)
	}
}

var mention = regexp.MustCompile("`(admit(?:d|ctl) [^`]+)`")

// mentioned enters the commands that stand in the text between the blocks.
func (r *reader) mentioned(t *testing.T, readme string) {
	all := mention.FindAllStringSubmatch(readme, -1)
	if len(all) == 0 {
		t.Error("found none")
	}
	for _, m := range all {
		r.shell.enter(t, m[1])
		if got, code := r.shell.finish(t); code != 0 || len(got) == 0 {
			t.Errorf("%s\nended with code %d:\n%s", m[1], code, strings.Join(got, "\n"))
		}
	}
}

// stop ends the node as whoever started it would. The code is that of the go
// command, which was interrupted as well.
func (r *reader) stop(t *testing.T) {
	r.node.interrupt(t)
	got, _ := r.node.finish(t)
	if !strings.Contains(strings.Join(got, "\n"), "msg=stopped") {
		t.Errorf("the node did not stop in order:\n%s", strings.Join(got, "\n"))
	}
}
