package raftstore

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/clock"
)

// afterLevel5 is afterRecording for the files of level 5.
var afterLevel5 = time.Date(2026, 12, 31, 18, 30, 0, 0, time.UTC)

func TestFrozenLevel5DirectoriesOpen(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"level5-datadir", "level5-upgraded-datadir", "level5-proxy-datadir", "level5-moved-datadir"} {
		t.Run(name, func(t *testing.T) {
			dir := unpack(t, filepath.Join("testdata", name+".tar.zst"))
			n := startNode(t, Config{Dir: dir}, clock.NewManual(afterLevel5))
			wantFrozen(t, name, n.level5Contents())
		})
	}
}

func TestFrozenLevel5BackupRestores(t *testing.T) {
	t.Parallel()
	cfg := SeedConfig{Dir: t.TempDir(), Now: afterLevel5}
	_, err := Restore(t.Context(), cfg, filepath.Join("internal", "format", "testdata", "level5", "level5-backup.bin"))
	if err != nil {
		t.Fatal(err)
	}
	n := startNode(t, Config{Dir: cfg.Dir}, clock.NewManual(afterLevel5))
	wantFrozen(t, "level5-backup", n.level5Contents())
}

// level5Contents adds moves, plans, paused keys, stopped sequences and estimated usage to the earlier levels' listings.
func (n *node) level5Contents() string {
	n.t.Helper()
	var b strings.Builder
	b.WriteString(n.contents() + n.budgets() + n.records())
	image := n.Image()
	n.View(func(st *admission.State, at admission.Instant, _ admission.Wall) {
		for _, m := range st.Moves() {
			fmt.Fprintf(&b, "move of %s to %s: phase %d, sealed at %d\n", m.Pool, m.To, m.Phase, m.SealedAt)
		}
		for _, pool := range servedPools(st) {
			tenants, _ := st.ListTenants(at, pool.Name, "", 100)
			for _, tenant := range tenants {
				if tenant.Share.Plan != "" {
					fmt.Fprintf(&b, "%s/%s is on the plan %s\n", pool.Name, tenant.Share.ID, tenant.Share.Plan)
				}
			}
			keys, _, _ := st.ListPausedKeys(at, admission.PausedKeyFilter{Pool: pool.Name}, admission.KeyPlace{}, 100)
			for _, k := range keys {
				fmt.Fprintf(&b, "paused key %s/%s/%s: cause %d, %d failures, %s left\n", pool.Name, k.Tenant, k.Value, k.Cause, k.Failures, k.Left)
			}
			dead, _ := image.ListDead(pool.Name, admission.DeadFilter{}, admission.DeadPlace{}, 100)
			for _, e := range dead {
				if e.StopsOrder {
					fmt.Fprintf(&b, "dead letter %s/%s/%s stops %d jobs\n", pool.Name, e.Tenant, e.Key, e.Successors)
				}
			}
			b.WriteString(unconfirmedUsage(image, pool.Name))
		}
	})
	return b.String()
}

// unconfirmedUsage lists the ledger's amounts that are estimates, or the reservations of expired permits.
func unconfirmedUsage(image *admission.Image, pool string) string {
	var b strings.Builder
	ledger, _ := image.Usage(pool)
	for day := range ledger.Days() {
		for row := range day.Rows("") {
			for _, m := range row.Meters {
				if m.Estimated != 0 || m.Expired != 0 {
					fmt.Fprintf(&b, "%s of %s/%s %q: %d estimated, %d expired\n", m.Name, pool, row.Tenant, row.Keys, m.Estimated, m.Expired)
				}
			}
		}
	}
	return b.String()
}
