package policy_test

import (
	"fmt"
	"regexp"
	"testing"

	"github.com/admitd/admit/internal/policy"
)

func TestLintFindsOrdersThatGiveUpWithinMinutes(t *testing.T) {
	span := regexp.MustCompile(`within \w+`)
	for settings, want := range map[string]string{
		"stop_at_dead_letter: true": "within 15s",
		"stop_at_dead_letter: true, retry: {max_attempts: 61, base: 10s, max: 10s}": "within 10m",
		"stop_at_dead_letter: true, retry: {max_attempts: 25}":                      "",
		"retry: {max_attempts: 1}":                                                  "",
	} {
		advice, err := policy.Suggest("p.yaml", fmt.Appendf(nil, "pools: [{name: p, %s}]", settings))
		if got := span.FindString(fmt.Sprint(advice)); err != nil || got != want {
			t.Errorf("%s: got %v, %v; want %q", settings, advice, err, want)
		}
	}
}
