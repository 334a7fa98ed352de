package archtest

import (
	"bytes"
	"os/exec"
	"testing"
)

// Go compiles every method of a generic type in each package that can reach it; see collection.Tree.
func TestImportersDoNotCompileTheBTreeAgain(t *testing.T) {
	for _, importer := range []string{"./cmd/admitd/internal/node", "./client/middleware"} {
		list := exec.Command("go", "list", "-export", "-f", "{{.Export}}", importer)
		list.Dir = "../../.."
		archive, err := list.Output()
		if err != nil {
			t.Fatalf("%s: %v", list, err)
		}
		symbols, err := exec.Command("go", "tool", "nm", string(bytes.TrimSpace(archive))).Output()
		if err != nil {
			t.Fatalf("go tool nm: %v", err)
		}
		if n := bytes.Count(symbols, []byte(" T github.com/tidwall/btree.(*BTreeG[")); n > 0 {
			t.Errorf("%s compiles %d methods of the B-tree: hide the field's type behind an interface", importer, n)
		}
	}
}
