// Command sweep runs operations on one node at two sizes, through HTTP, the SDKs, a sidecar, admitctl, the proxy and queue
// libraries, and prints how their CPU time and peak memory grow. It finds the operations that cost more than their
// result warrants.
package main

import (
	"bytes"
	"context"
	_ "embed"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/admitd/admit/bench/admitd"
	"github.com/admitd/admit/bench/machine"
	"github.com/admitd/admit/bench/redis"
)

//go:embed policy.yaml
var policy []byte

// minSize is the smallest size that has the tenants and jobs which the operations name.
const minSize = 100

func main() {
	runAsDriver()
	small := flag.Int("small", 50_000, "the number of jobs at the smaller size")
	large := flag.Int("large", 500_000, "the number of jobs at the larger size")
	only := flag.String("only", "", "run only the operations that contain this")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := sweep(ctx, os.Stdout, "..", [2]int{*small, *large}, *only); err != nil {
		fmt.Fprintln(os.Stderr, "sweep:", err)
		os.Exit(1)
	}
}

// runAsDriver does not return if system.Self started this process.
func runAsDriver() {
	if len(os.Args) < 3 || os.Args[1] != "serve" {
		return
	}
	if err := drive(os.Args[3:]); err != nil {
		fmt.Fprintln(os.Stderr, "driver:", err)
		os.Exit(1)
	}
	os.Exit(0)
}

func sweep(ctx context.Context, out io.Writer, root string, sizes [2]int, only string) error {
	if sizes[0] < minSize || sizes[1] <= sizes[0] {
		return fmt.Errorf("-small is %d and -large is %d: use at least %d, and more for -large", sizes[0], sizes[1], minSize)
	}
	picked := slices.DeleteFunc(operations(), func(op operation) bool { return !strings.Contains(op.title, only) })
	if len(picked) == 0 {
		return fmt.Errorf("-only is %q: use a part of an operation, such as %q", only, "due list")
	}
	dir, err := os.MkdirTemp("", "admit-sweep-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	programs, err := admitd.Build(ctx, root, dir)
	if err != nil {
		return err
	}
	var costs [2][]cost
	for i, size := range sizes {
		costs[i], err = measureAll(ctx, programs, rig{root: root, bin: dir, dir: filepath.Join(dir, fmt.Sprint(size)), size: size}, picked)
		if err != nil {
			return fmt.Errorf("%d jobs: %w", size, err)
		}
	}
	fmt.Fprintf(out, "%d → %d jobs. Growth is the ratio of the node's and the caller's CPU time together. The node's includes that of the sidecar or Redis, and is the proxy's in its rows.\n\n", sizes[0], sizes[1])
	fmt.Fprintln(out, "| Operation | Growth | Time, ms | Node's CPU, ms | Caller's CPU, ms | Node's peak, MB | Caller's peak, MB |\n|---|---|---|---|---|---|---|")
	for i, op := range picked {
		s, l := costs[0][i], costs[1][i]
		fmt.Fprintf(out, "| `%s` | %.1f | %d → %d | %d → %d | %d → %d | %d → %d | %d → %d |\n", op.title,
			float64(l.nodeCPU+l.callerCPU)/float64(s.nodeCPU+s.callerCPU), s.elapsed.Milliseconds(), l.elapsed.Milliseconds(),
			s.nodeCPU.Milliseconds(), l.nodeCPU.Milliseconds(), s.callerCPU.Milliseconds(), l.callerCPU.Milliseconds(),
			s.nodePeak/1e6, l.nodePeak/1e6, s.callerPeak/1e6, l.callerPeak/1e6)
	}
	return nil
}

// cost is what one operation took. The peaks are resident memory in bytes.
type cost struct {
	elapsed, nodeCPU, callerCPU time.Duration
	nodePeak, callerPeak        int64
}

func measureAll(ctx context.Context, programs admitd.Programs, r rig, picked []operation) (costs []cost, err error) {
	dir := r.dir
	edited := bytes.Replace(policy, []byte("max_active: 50"), []byte("max_active: 51"), 1)
	if err := errors.Join(os.Mkdir(dir, 0o755), os.WriteFile(filepath.Join(dir, "edited.yaml"), edited, 0o644)); err != nil {
		return nil, err
	}
	r.node = admitd.New(programs, 1, "").WithPolicy(policy).WithFlags("--test-mode") // it must accept edited.yaml
	r.sidecar = admitd.NewSidecar(r.node)
	r.redis = redis.NewInMemory()
	mock := httptest.NewServer(http.HandlerFunc(provider))
	defer mock.Close()
	defer func() { err = errors.Join(err, r.proxy.Stop(), r.redis.Stop(), r.sidecar.Stop(), r.node.Stop()) }()
	if err := r.node.Start(ctx, dir); err != nil {
		return nil, err
	}
	if err := errors.Join(r.sidecar.Start(ctx, dir), r.redis.Start(ctx, dir), r.startProxy(ctx, mock.URL), fill(ctx, r.node.Target(), r.size)); err != nil {
		return nil, err
	}
	for _, op := range picked {
		cmd, err := op.command(ctx, &r)
		if err != nil {
			return nil, err
		}
		servers := slices.Concat(r.node.Processes(), r.sidecar.Processes())
		if op.servers != nil {
			servers = op.servers(&r)
		}
		c, err := measure(servers, cmd)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", op.title, err)
		}
		costs = append(costs, c)
	}
	return costs, nil
}

// measure runs a command. The node's figures include its background work, such as a snapshot. Linux never reports a
// command's peak as less than its parent's.
func measure(node []int, cmd *exec.Cmd) (cost, error) {
	before, err := machine.Used(node)
	if err := errors.Join(err, machine.ResetPeakResident(node)); err != nil {
		return cost{}, err
	}
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	began := time.Now()
	if err := cmd.Run(); err != nil {
		return cost{}, fmt.Errorf("%w: %s", err, &stderr)
	}
	elapsed := time.Since(began)
	after, cpuErr := machine.Used(node)
	peak, peakErr := machine.PeakResident(node)
	caller := cmd.ProcessState
	return cost{
		elapsed: elapsed, nodeCPU: after - before, callerCPU: caller.UserTime() + caller.SystemTime(),
		nodePeak: peak, callerPeak: caller.SysUsage().(*syscall.Rusage).Maxrss << 10,
	}, errors.Join(cpuErr, peakErr)
}
