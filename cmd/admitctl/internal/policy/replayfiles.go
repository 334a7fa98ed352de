package policy

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/admitd/admit/cmd/admitctl/internal/cli"
	"github.com/admitd/admit/cmd/admitctl/internal/recording"
	"github.com/admitd/admit/cmd/admitctl/internal/simulate"
	"github.com/admitd/admit/cmd/admitctl/internal/tenant"
	"github.com/admitd/admit/internal/input"
	"github.com/admitd/admit/internal/policy"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// readReplay reads the input files, and returns one workload for the policy and, if --baseline is set, a second
// for the baseline policy. It reads the traffic last, because that takes longest.
func (a *app) readReplay(ctx context.Context, f *replayFlags, files []string) ([]*simulate.Workload, error) {
	rp := &simulate.Replay{MaxWait: f.maxWait, WorkloadFile: cli.ShownName(f.workload)}
	pool, err := a.addPolicy(rp, f.policy, &f.read)
	if err == nil && f.baseline != "" {
		_, err = a.addPolicy(rp, f.baseline, &f.read)
	}
	if err == nil && f.workload != "" {
		rp.WorkloadData, err = input.ReadArg(f.workload, a.Stdin, policy.MaxTestBytes)
	}
	var tenants []*admitv1.Tenant
	if err == nil && f.tenants != "" {
		tenants, err = tenant.ReadFile(ctx, a.App, f.tenants, pool, f.tenantFormat)
	}
	if err != nil {
		return nil, err
	}
	for _, t := range tenants {
		rp.Tenants = append(rp.Tenants, policy.TenantFromProto(t))
	}
	rp.Pool = pool.GetName()
	rp.Traffic, err = a.readTraffic(ctx, files, f.read)
	if err != nil {
		return nil, err
	}
	return rp.Workloads()
}

// addPolicy adds a policy file to rp, and returns the pool that receives the requests. It adds the names of the
// pool's meters and keys to the options in read, so that columns with those names are recognized.
func (a *app) addPolicy(rp *simulate.Replay, file string, read *recording.Options) (*admitv1.Pool, error) {
	data, err := a.readFile(file)
	if err != nil {
		return nil, err
	}
	file = cli.ShownName(file)
	written, core, err := policy.Load(file, data)
	if err != nil {
		return nil, err
	}
	rp.Policies = append(rp.Policies, simulate.PolicyFile{Name: file, Policy: core})
	var names []string
	for _, p := range core.Pools {
		names = append(names, p.Name)
	}
	if read.Pool == "" && len(names) == 1 {
		read.Pool = names[0]
	}
	pool := policy.FindPool(written, read.Pool)
	if pool == nil {
		return nil, &cli.UsageError{Problem: fmt.Sprintf("--pool: expected a pool of %s (%s), got %q", file, strings.Join(names, ", "), read.Pool)}
	}
	for _, b := range pool.GetBuckets() {
		read.Meters, read.Keys = withName(read.Meters, b.GetMeter()), withName(read.Keys, b.GetKey())
	}
	return pool, nil
}

func withName(names []string, name string) []string {
	if name == "" || slices.Contains(names, name) {
		return names
	}
	return append(names, name)
}

// readTraffic reads the recorded traffic. It prints how each file was interpreted, or the problems found.
func (a *app) readTraffic(ctx context.Context, files []string, o recording.Options) (*recording.Traffic, error) {
	bar := a.NewProgress()
	o.Stdin, o.Progress = a.Stdin, func(rows int) { bar.At(-1, fmt.Sprintf("%d rows read", rows)) }
	traffic, err := recording.Read(ctx, files, o)
	bar.End()
	switch _, isUsage := errors.AsType[*recording.OptionError](err); {
	case isUsage:
		return nil, &cli.UsageError{Problem: err.Error()}
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case err != nil:
		for problem := range strings.SplitSeq(err.Error(), "\n") {
			a.Say("admitctl: %s", problem)
		}
		return nil, &cli.CodeError{Code: cli.ExitFailure}
	}
	for _, f := range traffic.Files {
		prefix := cli.Escape(f.Name) + ": "
		for _, line := range f.Description {
			a.Say("%s%s", prefix, cli.Escape(line))
			prefix = "  "
		}
	}
	return traffic, nil
}
