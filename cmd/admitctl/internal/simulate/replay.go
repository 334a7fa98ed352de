package simulate

import (
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/cmd/admitctl/internal/recording"
	"github.com/admitd/admit/internal/policy"
)

// Replay is recorded traffic, and how to send it.
type Replay struct {
	Traffic *recording.Traffic
	// Policies has the policy to try, followed by the baseline if there is one. Each must contain Pool.
	Policies []PolicyFile
	Pool     string
	// MaxWait is 0 to refuse requests at once.
	MaxWait time.Duration
	// Tenants are the pool's runtime overrides.
	Tenants []admission.TenantPolicy
	// WorkloadData is an optional workload, which adds streams and expectations. WorkloadFile is its file
	// name, or empty without one.
	WorkloadFile string
	WorkloadData []byte
}

// PolicyFile is a policy with the name of its file.
type PolicyFile struct {
	Name   string
	Policy admission.Policy
}

// Workloads returns a workload for each policy. The baseline's has no expectations, since they may name
// things that its policy lacks.
func (rp *Replay) Workloads() (all []*Workload, err error) {
	for i, f := range rp.Policies {
		w, err := rp.workload(&parser{skipExpect: i > 0}, f.Name, f.Policy)
		if err != nil && i > 0 {
			return nil, fmt.Errorf("the workload must also fit the baseline %s: %s", f.Name, err.Error())
		} else if err != nil {
			return nil, err
		}
		all = append(all, w)
	}
	return all, nil
}

func (rp *Replay) workload(r *parser, name string, p admission.Policy) (*Workload, error) {
	p.Pools = slices.Clone(p.Pools)
	w := &Workload{Name: rp.WorkloadFile, Start: rp.start(), policy: p, plans: map[poolTenant]string{}, replay: rp}
	w.Duration, r.w = rp.untilEnd(w.Start), w
	pool := r.poolNamed(rp.Pool)
	w.about = &ReplayReport{Policy: name, Start: rp.Traffic.Start.UTC(), Notes: append(rp.doubts(pool), Caveat)}
	pool.Shadow = false
	for _, f := range rp.Traffic.Files {
		w.about.Files = append(w.about.Files, f.Name)
		w.about.Read = append(w.about.Read, FileReport{f.Name, f.Description})
	}
	if rp.MaxWait > 0 {
		w.about.MaxWait = policy.Short(rp.MaxWait)
	}
	if rp.WorkloadFile == "" {
		return w, nil
	}
	return r.parse(rp.WorkloadData)
}

func (rp *Replay) start() admission.Wall { return admission.Wall(rp.Traffic.Start.UnixNano()) }

// untilEnd returns the time until just after the last arrival.
func (rp *Replay) untilEnd(from admission.Wall) time.Duration {
	return rp.start().Sub(from) + rp.Traffic.Request(rp.Traffic.Len()-1).At + 1
}

// streamName returns the name by which an expectation selects a file's requests.
func (rp *Replay) streamName(file int) string { return filepath.Base(rp.Traffic.Files[file].Name) }

// names returns the recorded values of a selector's field. rp may be nil.
func (rp *Replay) names(field string) (names []string) {
	switch {
	case rp == nil:
	case field == "stream":
		for i := range rp.Traffic.Files {
			names = append(names, rp.streamName(i))
		}
	case field == "tenant":
		for _, s := range rp.Traffic.Sources {
			names = append(names, s.Tenant)
		}
	}
	return names
}
