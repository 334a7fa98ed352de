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

// logFormat has a line with verbs for a client's address and a time of day.
type logFormat struct {
	name, header, line string
	flags              []string
	// hasDuration means that each request is also released, which doubles the engine's work.
	hasDuration bool
}

var logFormats = []logFormat{
	{name: "combined", line: `%s - - [15/Dec/2026:%.8s +0000] "GET /orders HTTP/1.1" 200 512 "-" "curl/8.0"`},
	{name: "docker", line: `{"log":"%s - - [15/Dec/2026:%.8s +0000] \"GET /orders HTTP/1.1\" 200 512 \"-\" \"curl/8.0\"\n","stream":"stdout","time":"2026-12-15T%[2]sZ"}`},
	{name: "pattern", line: `2026-12-15T%[2]sZ INFO served client=%[1]s path=/orders`, flags: []string{"--pattern", `^(?P<time>\S+) .* client=(?P<client>\S+)`}},
	{name: "envoy", hasDuration: true, line: `[2026-12-15T%[2]sZ] "GET /orders HTTP/1.1" 200 - 0 512 25 24 "%[1]s" "curl/8.0" "5f1c" "api.test" "10.1.0.9:80"`},
	{name: "haproxy", hasDuration: true, line: `%s:41000 [15/Dec/2026:%s] web app/s1 0/0/1/24/25 200 512 - - ---- 3/3/1/1/0 0/0 "GET /orders HTTP/1.1"`, flags: []string{"--time-zone", "UTC"}},
	{name: "alb", hasDuration: true, line: `h2 2026-12-15T%[2]s900Z app/web/1a2b %[1]s:41000 10.1.0.9:80 0 0.001 0 200 200 34 512 "GET https://api.test:443/orders HTTP/2.0" "curl/8.0" ` +
		`- - arn "Root=1-6-a" "api.test" "-" 0 2026-12-15T%[2]s000Z "forward" "-" "-"`},
	{name: "w3c", hasDuration: true, header: "#Fields: date time c-ip cs-method cs-uri-stem sc-status time-taken\n", line: "2026-12-15\t%.8[2]s\t%[1]s\tGET\t/orders\t200\t0.025"},
}

// replayTarget is the time in which a million rows should replay.
const replayTarget = 30 * time.Second

// BenchmarkReplay replays a day of an access log with up to 50,000 clients, as a whole process.
func BenchmarkReplay(b *testing.B) {
	b.Run("1M", func(b *testing.B) { benchmarkReplay(b, logFormats[0], 1) })
	b.Run("10M", func(b *testing.B) { benchmarkReplay(b, logFormats[0], 10) })
	for _, format := range logFormats[1:] {
		b.Run("1M-"+format.name, func(b *testing.B) { benchmarkReplay(b, format, 1) })
	}
}

func benchmarkReplay(b *testing.B, format logFormat, millions int) {
	admitctl, policy := harness.Binary(b, "admitctl"), filepath.Join(harness.Root(b), "examples/replay/policy.yaml")
	log := writeAccessLog(b, format, millions*1e6)
	for b.Loop() {
		cmd, began := exec.Command(admitctl, append([]string{"replay", "-f", policy, log}, format.flags...)...), time.Now()
		out, err := cmd.CombinedOutput()
		if err != nil || !strings.Contains(string(out), fmt.Sprintf(" of %d requests refused", millions*1e6)) {
			b.Fatalf("%v\n%s", err, out)
		}
		perMillion, limit := time.Since(began)/time.Duration(millions), replayTarget
		if format.hasDuration {
			harness.Figure(b, "a million rows take %.0f s (target %v)", perMillion.Seconds(), replayTarget)
			limit *= 2 // these formats miss the target on a slow processor, so the limit only catches a regression
		}
		checkLatency(b, "per-million", perMillion, limit)
		peak := float64(cmd.ProcessState.SysUsage().(*syscall.Rusage).Maxrss) * 1024 / 1e6 // Linux reports KiB
		b.ReportMetric(peak, "peak-MB")
		if peak > float64(500*millions) {
			b.Errorf("the peak memory is %.0f MB, want at most 500 MB for each million", peak)
		}
	}
}

func writeAccessLog(b *testing.B, format logFormat, rows int) string {
	f, err := os.Create(filepath.Join(b.TempDir(), "access.log"))
	if err != nil {
		b.Fatal(err)
	}
	defer f.Close()
	w, clients := bufio.NewWriter(f), rand.NewZipf(rand.New(rand.NewPCG(1, 0)), 1.1, 1, 49_999)
	w.WriteString(format.header)
	for i := range rows {
		client, at := clients.Uint64(), time.UnixMilli(int64(i)*86_400_000/int64(rows)).UTC()
		fmt.Fprintf(w, format.line+"\n", fmt.Sprintf("10.0.%d.%d", client>>8, client&255), at.Format("15:04:05.000"))
	}
	if err := w.Flush(); err != nil {
		b.Fatal(err)
	}
	return f.Name()
}
