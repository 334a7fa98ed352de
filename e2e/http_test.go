package e2e

import (
	"os/exec"
	"testing"

	"github.com/admitd/admit/internal/dev/mark"
)

func TestDocsHTTP(t *testing.T) {
	t.Parallel()
	for _, program := range []string{"curl", "jq"} {
		if _, err := exec.LookPath(program); err != nil {
			mark.Missing(t, "%s is not installed", program)
		}
	}
	followPage(t, "docs/guides/http.md", newNodeOperator(t, "http.md").follow)
}
