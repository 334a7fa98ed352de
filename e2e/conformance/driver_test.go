package conformance

import (
	"bufio"
	"encoding/json"
	"io"
	"os/exec"
	"slices"
	"testing"
	"time"
)

// command is one line of a driver's input. Times are in seconds.
type command struct {
	Op          string `json:"op"`
	ID          string `json:"id"`
	Outcome     string `json:"outcome"`
	TTL         int    `json:"ttl,omitempty"`
	Wait        int    `json:"wait"`
	At          int64  `json:"at"`
	Concurrency int    `json:"concurrency"`
	Type        string `json:"type,omitempty"`
	Consumer    string `json:"consumer,omitempty"`
	From        uint64 `json:"from,omitempty"`
	FailOpen    bool   `json:"fail_open"`
	Timeout     int    `json:"timeout,omitempty"`
	Hold        bool   `json:"hold"`
	Dedupe      bool   `json:"dedupe"`
	Count       int    `json:"count,omitempty"`
	Tenants     int    `json:"tenants,omitempty"`
	Pool        string `json:"pool,omitempty"`
	Meter       string `json:"meter,omitempty"`
	Key         string `json:"key,omitempty"`
	Rerun       *bool  `json:"rerun,omitempty"`
}

// driver is a process that calls one SDK on command and prints what happens.
type driver struct {
	t      *testing.T
	cmd    *exec.Cmd
	stdin  io.WriteCloser
	events *bufio.Scanner
	// patience is how long it may take to print the expected events.
	patience time.Duration
}

func startDriver(t *testing.T, args, env []string) *driver {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), args[0], args[1:]...)
	cmd.Env, cmd.Stderr = env, t.Output()
	stdin, err := cmd.StdinPipe()
	check(t, err)
	stdout, err := cmd.StdoutPipe()
	check(t, err)
	check(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() }) // after a failure, reaps the killed process
	return &driver{t, cmd, stdin, bufio.NewScanner(stdout), hangLimit}
}

// do sends a command and expects events.
func (d *driver) do(c command, events ...string) {
	d.t.Helper()
	check(d.t, json.NewEncoder(d.stdin).Encode(c))
	d.expect(events...)
}

// ask sends a command and returns the next event.
func (d *driver) ask(c command) string {
	d.t.Helper()
	d.do(c)
	defer d.killIfHung().Stop()
	if !d.events.Scan() {
		d.t.Fatalf("the driver exited or hung in %s", c.Op)
	}
	return d.events.Text()
}

// finish ends a job with an outcome and expects events.
func (d *driver) finish(job, outcome string, events ...string) {
	d.t.Helper()
	d.do(command{Op: "finish", ID: job, Outcome: outcome}, events...)
}

// expect requires the next events to be exactly these, in any order.
func (d *driver) expect(events ...string) {
	d.t.Helper()
	defer d.killIfHung().Stop()
	for len(events) > 0 {
		if !d.events.Scan() {
			d.t.Fatalf("the driver exited or hung; want %q", events)
		}
		i := slices.Index(events, d.events.Text())
		if i < 0 {
			d.t.Fatalf("got %q, want %q", d.events.Text(), events)
		}
		events = slices.Delete(events, i, i+1)
	}
}

// close requires a clean exit with no further events.
func (d *driver) close() {
	if d.cmd.ProcessState != nil { // its case has closed it
		return
	}
	defer d.killIfHung().Stop()
	check(d.t, d.stdin.Close())
	for d.events.Scan() {
		d.t.Errorf("unexpected event %q", d.events.Text())
	}
	check(d.t, d.cmd.Wait())
}

func (d *driver) killIfHung() *time.Timer {
	return time.AfterFunc(d.patience, func() { _ = d.cmd.Process.Kill() })
}
