package main

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/admitd/admit/internal/dev/mark"
)

func TestMain(m *testing.M) {
	runAsDriver()
	m.Run()
}

func TestEveryOperationRuns(t *testing.T) {
	for _, built := range []string{"python/.venv/installed", "typescript/dist/index.js"} {
		if _, err := os.Stat("../../client/" + built); err != nil {
			mark.Missing(t, "the SDKs are not built: run make sdks")
		}
	}
	_, err := exec.LookPath("redis-server")
	if err != nil {
		mark.Missing(t, "redis-server is not installed")
	}
	var out strings.Builder
	if err := sweep(t.Context(), &out, "../..", [2]int{minSize, 2 * minSize}, ""); err != nil {
		t.Fatal(err)
	}
	if rows := strings.Count(out.String(), "\n| `"); rows != len(operations()) {
		t.Errorf("got %d rows, want %d:\n%s", rows, len(operations()), &out)
	}
}
