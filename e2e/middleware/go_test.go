package middleware

import (
	"testing"

	"github.com/admitd/admit/e2e/harness"
)

func init() {
	register("go", adapter{
		command: func(t *testing.T) []string { return []string{harness.Program(t, "e2e/middleware/goapp")} },
		notApplicable: map[string]string{
			"tenant-types": "Work.Tenant is a string, which the compiler checks",
		},
	})
}
