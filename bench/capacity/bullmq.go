package capacity

import (
	"bytes"
	"context"
	"embed"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

//go:embed driver.mjs package.json
var files embed.FS

// BullMQ is the library with its driver. It is a system.System without servers, so that its version is on the page.
type BullMQ struct{ dir, version string }

func (b *BullMQ) Name() string     { return "BullMQ" }
func (b *BullMQ) Version() string  { return b.version }
func (b *BullMQ) Processes() []int { return nil }
func (b *BullMQ) Stop() error      { return nil }

// Start installs the driver in dir.
func (b *BullMQ) Start(ctx context.Context, dir string) error {
	b.dir = filepath.Join(dir, "driver")
	if err := os.RemoveAll(b.dir); err != nil { // CopyFS does not overwrite, and -dir may be reused
		return fmt.Errorf("remove the last run's driver: %w", err)
	}
	if err := os.CopyFS(b.dir, files); err != nil {
		return fmt.Errorf("write the driver: %w", err)
	}
	if _, err := b.run(ctx, "", "npm", "install", "--ignore-scripts", "--no-audit", "--no-fund"); err != nil {
		return err
	}
	version, err := b.run(ctx, "", "node", "-p", "require('./node_modules/bullmq/package.json').version")
	b.version = strings.TrimSpace(string(version))
	return err
}

// growth is what Redis's memory grew by, in bytes. Copied is the pages that it copied during a background save.
type growth struct{ Resident, Copied float64 }

// add queues the first n jobs of a load in an empty Redis.
func (b *BullMQ) add(ctx context.Context, redis string, l load, n int) (g growth, err error) {
	var keys strings.Builder
	for i := range n {
		fmt.Fprintln(&keys, l.job(i).GetKey())
	}
	out, err := b.run(ctx, keys.String(), "node", "driver.mjs", redis)
	if err == nil {
		err = json.Unmarshal(out, &g)
	}
	return g, err
}

func (b *BullMQ) run(ctx context.Context, input string, args ...string) ([]byte, error) {
	var log bytes.Buffer
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Dir, cmd.Stdin, cmd.Stderr = b.dir, strings.NewReader(input), &log
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%s: %w\n%s", strings.Join(args, " "), err, &log)
	}
	return out, nil
}
