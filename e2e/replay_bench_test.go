package e2e

import (
	"bufio"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/admitd/admit/e2e/harness"
)

// BenchmarkReplay replays a day of an access log with up to 50,000 clients, as a whole process.
func BenchmarkReplay(b *testing.B) {
	admitctl, policy := harness.Binary(b, "admitctl"), filepath.Join(harness.Root(b), "examples/replay/policy.yaml")
	for _, millions := range []int{1, 10} {
		b.Run(fmt.Sprintf("%dM", millions), func(b *testing.B) {
			log := writeAccessLog(b, millions*1e6)
			for b.Loop() {
				cmd, began := exec.Command(admitctl, "replay", "-f", policy, log), time.Now()
				out, err := cmd.CombinedOutput()
				if err != nil || !strings.Contains(string(out), fmt.Sprintf(" of %d requests refused", millions*1e6)) {
					b.Fatalf("%v\n%s", err, out)
				}
				checkLatency(b, "per-million", time.Since(began)/time.Duration(millions), 30*time.Second)
				peak := float64(cmd.ProcessState.SysUsage().(*syscall.Rusage).Maxrss) * 1024 / 1e6 // Linux reports KiB
				b.ReportMetric(peak, "peak-MB")
				if peak > float64(500*millions) {
					b.Errorf("the peak memory is %.0f MB, want at most 500 MB for each million", peak)
				}
			}
		})
	}
}

func writeAccessLog(b *testing.B, rows int) string {
	f, err := os.Create(filepath.Join(b.TempDir(), "access.log"))
	if err != nil {
		b.Fatal(err)
	}
	defer f.Close()
	w, clients := bufio.NewWriter(f), rand.NewZipf(rand.New(rand.NewPCG(1, 0)), 1.1, 1, 49_999)
	for i := range rows {
		client, s := clients.Uint64(), i*86_400/rows
		fmt.Fprintf(w, `10.0.%d.%d - - [15/Dec/2026:%02d:%02d:%02d +0000] "GET /orders HTTP/1.1" 200 512 "-" "curl/8.0"`+"\n", client>>8, client&255, s/3600, s/60%60, s%60)
	}
	if err := w.Flush(); err != nil {
		b.Fatal(err)
	}
	return f.Name()
}
