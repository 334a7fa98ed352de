package policy

import (
	"slices"
	"testing"

	"github.com/admitd/admit/admission"
)

func TestForLevelOmitsReportsButNoLimit(t *testing.T) {
	_, full, err := Load("policy.yaml", []byte(`pools:
- {name: a, usage: {}, buckets: [{name: gpus, scope: POOL, concurrent: true, capacity: 8}]}
- {name: b, usage: {}, finished_jobs: {}, job_url: "https://example.com/{key}"}`))
	if err != nil {
		t.Fatal(err)
	}
	if _, omitted := ForLevel(full, admission.Level4); omitted != nil {
		t.Errorf("level 4 omits %v", omitted)
	}
	reduced, omitted := ForLevel(full, admission.Level3)
	if want := []string{"usage", "finished_jobs", "job_url"}; !slices.Equal(omitted, want) {
		t.Errorf("level 3 omits %v, want %v", omitted, want)
	}
	if _, field := admission.RequiredLevel(admission.ApplyPolicy{Policy: reduced}); field != "concurrent" {
		t.Errorf("the result needs %q, want the limit concurrent", field)
	}
	if !full.Pools[0].Usage.Enabled {
		t.Error("the argument was changed")
	}
}
