package policy

import (
	"slices"

	"github.com/admitd/admit/admission"
)

// reportFields clear the pool fields that no decision reads, by the names that the feature gate gives them.
var reportFields = map[string]func(*admission.PoolPolicy){
	"usage":         func(p *admission.PoolPolicy) { p.Usage = admission.UsagePolicy{} },
	"finished_jobs": func(p *admission.PoolPolicy) { p.FinishedJobs = admission.FinishedJobsPolicy{} },
	"job_url":       func(p *admission.PoolPolicy) { p.JobURL = "" },
}

// ForLevel returns p without the report fields that need a higher feature level, and their names. It never
// leaves out a limit, so the result may still need a higher level.
func ForLevel(p admission.Policy, level admission.FeatureLevel) (_ admission.Policy, omitted []string) {
	p.Pools = slices.Clone(p.Pools)
	for {
		required, field := admission.RequiredLevel(admission.ApplyPolicy{Policy: p})
		omit := reportFields[field]
		if required <= level || omit == nil {
			return p, omitted
		}
		for i := range p.Pools {
			omit(&p.Pools[i])
		}
		omitted = append(omitted, field)
	}
}
