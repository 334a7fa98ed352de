package raftstore

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/clock"
	"github.com/admitd/admit/internal/dev/frozen"
)

// These tests open the files that `make freeze` wrote; see testdata/record/README.md.

func TestFrozenReleaseDirectoriesOpen(t *testing.T) {
	t.Parallel()
	for _, release := range frozen.Releases(t) {
		for _, kind := range []string{"datadir", "upgraded-datadir", "proxy-datadir"} {
			name := fmt.Sprintf("level%d-%s", release.Level, kind)
			t.Run(name, func(t *testing.T) {
				dir := unpack(t, filepath.Join("testdata", name+".tar.zst"))
				n := startNode(t, Config{Dir: dir}, clock.NewManual(release.RecordedAt))
				n.wantListing(release, name)
			})
		}
	}
}

func TestFrozenReleaseBackupsRestore(t *testing.T) {
	t.Parallel()
	for _, release := range frozen.Releases(t) {
		name := fmt.Sprintf("level%d-backup", release.Level)
		t.Run(name, func(t *testing.T) {
			cfg := SeedConfig{Dir: t.TempDir(), Now: release.RecordedAt}
			_, err := Restore(t.Context(), cfg, filepath.Join("internal", "format", "testdata", fmt.Sprint("level", release.Level), name+".bin"))
			if err != nil {
				t.Fatal(err)
			}
			n := startNode(t, Config{Dir: cfg.Dir}, clock.NewManual(release.RecordedAt))
			n.wantListing(release, name)
		})
	}
}

// wantListing compares the node's contents with the listing of that name. A release's listings never change, so what a
// later level stores gets a function of its own.
func (n *node) wantListing(release frozen.Release, name string) {
	n.t.Helper()
	got := n.level8Contents()
	if release.Level >= 9 {
		got += n.level9Contents()
	}
	if release.Level >= 10 {
		got += n.level10Contents()
	}
	// A listing has the level at which it was written, and a node raises it.
	got = strings.Replace(got, fmt.Sprintf("feature level %d,", admission.LatestLevel()), fmt.Sprintf("feature level %d,", release.Level), 1)
	release.WantListing(n.t, filepath.Join("testdata", name+".txt"), got)
}

// level8Contents adds job settings, runtime overrides, paused groups and each job's 429s to level 7's listing.
func (n *node) level8Contents() string {
	n.t.Helper()
	var b strings.Builder
	b.WriteString(n.level7Contents())
	image := n.Image()
	n.View(func(st *admission.State, at admission.Instant, wall admission.Wall) {
		for _, pool := range servedPools(st) {
			for _, lane := range pool.Lanes {
				fmt.Fprintf(&b, "lane %s/%s: account_throttling %t, batches of %d\n", pool.Name, lane.Name, lane.AccountThrottling, lane.Batch.Size)
			}
			for _, c := range pool.Cadences {
				fmt.Fprintf(&b, "cadence %s/%s: %s to %s\n", pool.Name, c.Name, c.Base, c.Max)
			}
			tenants, _ := st.ListTenants(at, pool.Name, "", 100)
			for _, tenant := range tenants {
				fmt.Fprintf(&b, "tenant %s/%s: weight %d, max_active %d\n", pool.Name, tenant.Share.ID, tenant.Share.Weight, tenant.Share.MaxActive)
			}
			groups, _ := st.ListPausedGroups(admission.GroupFilter{Pool: pool.Name}, admission.GroupPlace{}, 100)
			for _, g := range groups {
				fmt.Fprintf(&b, "paused group %s/%s/%s: %d queued\n", pool.Name, g.Tenant, g.Group, g.Queued)
			}
			jobs, _ := image.ListJobs(admission.ListFilter{Pool: pool.Name}, 0, 0, 100)
			for _, job := range jobs {
				query := &admission.ExplainQuery{Request: admission.Acquire{Pool: pool.Name, Tenant: job.Tenant}, Key: job.Key}
				explained, _ := st.Explain(at, wall, query)
				if e := explained.Job; e != nil && e.Throttles > 0 {
					fmt.Fprintf(&b, "job %s/%s/%s was throttled %d times\n", pool.Name, job.Tenant, job.Key, e.Throttles)
				}
			}
		}
	})
	return b.String()
}

// level9Contents lists the secret, worker categories, the lanes' retries and shared calls, and the jobs' settings.
func (n *node) level9Contents() string {
	n.t.Helper()
	var b strings.Builder
	image := n.Image()
	n.View(func(st *admission.State, _ admission.Instant, _ admission.Wall) {
		fmt.Fprintf(&b, "secret %q\n", st.Secret())
		for _, pool := range servedPools(st) {
			fmt.Fprintf(&b, "pool %s: worker_categories %q\n", pool.Name, pool.WorkerCategories)
			for _, lane := range pool.Lanes {
				fmt.Fprintf(&b, "lane %s/%s: shared %t, %d attempts after %s to %s\n",
					pool.Name, lane.Name, lane.Batch.Shared, lane.Retry.MaxAttempts, lane.Retry.Base, lane.Retry.Max)
			}
			jobs, _ := image.ListJobs(admission.ListFilter{Pool: pool.Name}, 0, 0, 100)
			for _, job := range jobs {
				fmt.Fprintf(&b, "job %s/%s/%s: category %q, cadence %q, max_attempts %d, fence %d\n",
					pool.Name, job.Tenant, job.Key, job.Category, job.Cadence, job.MaxAttempts, job.Fence)
			}
		}
	})
	return b.String()
}

// level10Contents lists minimum shares, buckets of all tenants, each tenant's groups, and the finished jobs' lanes and delays.
func (n *node) level10Contents() string {
	n.t.Helper()
	var b strings.Builder
	n.View(func(st *admission.State, at admission.Instant, _ admission.Wall) {
		for _, pool := range servedPools(st) {
			for _, lane := range pool.Lanes {
				fmt.Fprintf(&b, "lane %s/%s: min_share %d\n", pool.Name, lane.Name, lane.MinShare)
			}
			for _, bucket := range pool.Buckets {
				fmt.Fprintf(&b, "bucket %s/%s: all_tenants %t\n", pool.Name, bucket.Name, bucket.AllTenants)
			}
			tenants, _ := st.ListTenants(at, pool.Name, "", 100)
			for _, tenant := range tenants {
				groups, _ := st.ListGroups(pool.Name, tenant.Share.ID, "", 100)
				for _, g := range groups {
					fmt.Fprintf(&b, "group %s/%s/%s: %d queued, %d running, %d dead\n", pool.Name, tenant.Share.ID, g.Name, g.Queued, g.Running, g.Dead)
				}
			}
			finished, _ := st.ListFinished(at, pool.Name, admission.FinishedFilter{}, 100)
			for _, job := range finished.Jobs {
				fmt.Fprintf(&b, "finished job %s/%s/%s: lane %q, %d 429s, failure code %q\n", pool.Name, job.Tenant, job.Key, job.Lane, job.Throttles, job.FailureCode)
			}
		}
	})
	return b.String()
}
