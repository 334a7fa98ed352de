package steps_test

import (
	"encoding/json"
	"flag"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

var loopsFlag = flag.String("loops", "", "the positions of the engine's loops; the test sets it when it runs itself")

// runInstrumented runs the selected tests again, on an engine that counts its steps.
func runInstrumented(t *testing.T) {
	const engine = "github.com/admitd/admit/admission"
	files, err := exec.Command("go", "list", "-f", `{{range .GoFiles}}{{$.Dir}}/{{.}}{{"\n"}}{{end}}`, engine+"/...").Output()
	must(t, err)
	dir, copies, loops := t.TempDir(), map[string]string{}, []string{"calls"}
	for i, file := range strings.FieldsFunc(string(files), func(r rune) bool { return r == '\n' }) {
		copies[file] = filepath.Join(dir, strconv.Itoa(i)+".go")
		must(t, os.WriteFile(copies[file], instrument(t, file, &loops), 0o600))
	}
	overlay, err := json.Marshal(map[string]any{"Replace": copies})
	must(t, err)
	path := filepath.Join(dir, "overlay.json")
	must(t, os.WriteFile(path, overlay, 0o600))
	cmd := exec.CommandContext(t.Context(), "go", "test", "-overlay", path, "-vet=off", "-v="+strconv.FormatBool(testing.Verbose()),
		"-run", flag.Lookup("test.run").Value.String(), ".", "-loops", strings.Join(loops, ","))
	cmd.Stdout, cmd.Stderr = t.Output(), t.Output()
	must(t, cmd.Run())
}

// instrument returns a file's source with a step at the start of each function and loop body, on the same lines.
// It appends the position of each loop to loops.
func instrument(t *testing.T, path string, loops *[]string) []byte {
	source, err := os.ReadFile(path)
	must(t, err)
	positions := token.NewFileSet()
	file, err := parser.ParseFile(positions, filepath.Base(path), source, parser.SkipObjectResolution)
	must(t, err)
	counters := map[token.Pos]int{}
	addLoop := func(body *ast.BlockStmt) {
		counters[body.Lbrace] = len(*loops)
		*loops = append(*loops, positions.Position(body.Lbrace).String())
	}
	for node := range ast.Preorder(file) {
		switch n := node.(type) {
		case *ast.FuncDecl:
			counters[n.Body.Lbrace] = 0
		case *ast.FuncLit:
			counters[n.Body.Lbrace] = 0
		case *ast.ForStmt:
			addLoop(n.Body)
		case *ast.RangeStmt:
			addLoop(n.Body)
		}
	}
	insert := func(at token.Pos, text string) {
		source = slices.Insert(source, int(at-file.FileStart), []byte(text)...)
	}
	starts := slices.Sorted(maps.Keys(counters))
	for _, brace := range slices.Backward(starts) {
		insert(brace+1, "_steps.Counts["+strconv.Itoa(counters[brace])+"]++;")
	}
	if len(starts) > 0 {
		insert(file.Name.End(), `; import _steps "github.com/admitd/admit/internal/dev/steps"`)
	}
	return source
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
