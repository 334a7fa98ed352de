package deploy

import (
	"slices"
	"strings"
	"testing"
)

// A rollback runs the Job as its revision rendered it, so a flag that was meant for one change would be used again.
func TestHelmAlwaysAppliesThePolicyAndNeverForces(t *testing.T) {
	t.Parallel()
	// The second is what --reuse-values takes from every release of 0.7.0.
	for _, flag := range []string{"--is-upgrade", "--set=policy.drain=false,policy.force=false"} {
		job := render(t, withPolicy(t, "7"), flag)["Job/admit-policy"]
		if got := job.Metadata.Annotations["helm.sh/hook"]; got != "post-install,post-upgrade,post-rollback" {
			t.Errorf("%s: the Job runs at %q", flag, got)
		}
		args := job.Spec.Template.Spec.Containers[0].Args
		if slices.ContainsFunc(args, func(arg string) bool { return strings.HasPrefix(arg, "--force") || strings.HasPrefix(arg, "--drain") }) {
			t.Errorf("%s: the Job's arguments are %q", flag, args)
		}
	}
}
