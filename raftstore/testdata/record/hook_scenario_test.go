package scenario_test

// logs.sh adds this file to the tests of package scenario, which only admitctl can import.

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/admitd/admit/cmd/admitctl/internal/scenario"
	"github.com/admitd/admit/raftstore/testdata/record/recorder"
)

func TestRecordScenarios(t *testing.T) {
	defer recorder.Name("")
	paths, _ := filepath.Glob("testdata/*.yaml")
	for _, path := range paths {
		data, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		file, err := scenario.Parse(path, data)
		if err != nil {
			t.Fatal(err)
		}
		for i, test := range file.Tests {
			recorder.Name("scenarios/%s.%d", strings.TrimSuffix(filepath.Base(path), ".yaml"), i+1)
			(&scenario.File{Tests: []*scenario.Test{test}}).Run()
		}
	}
}
