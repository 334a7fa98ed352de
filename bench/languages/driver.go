package languages

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os/exec"
	"time"
)

// settings are a driver's argument.
type settings struct {
	Side    string `json:"side"`
	Callers int    `json:"callers"`
	Admit   string `json:"admit"`
	Pool    string `json:"pool"`
	Redis   string `json:"redis"`
	Lua     string `json:"lua"`
	LuaArgs []int  `json:"lua_args"`
}

// round is a driver's report of one round.
type round struct {
	Calls   float64 `json:"calls"`
	Seconds float64 `json:"seconds"`
	CPU     float64 `json:"cpu_seconds"`
}

// driver runs for all rounds of a side, so that its connections and compiled code stay warm.
type driver struct {
	cmd *exec.Cmd
	in  io.WriteCloser
	out *json.Decoder
}

func (l *Language) startDriver(ctx context.Context, s settings, log io.Writer) (*driver, error) {
	arg, err := json.Marshal(s)
	if err != nil {
		return nil, err
	}
	cmd := l.command(ctx, append(l.commands(l.sdk).driver, string(arg)))
	cmd.Stderr = log
	in, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("start the driver: %w", err)
	}
	return &driver{cmd: cmd, in: in, out: json.NewDecoder(out)}, nil
}

func (d *driver) run(length time.Duration) (r round, err error) {
	if _, err := fmt.Fprintln(d.in, length.Seconds()); err != nil {
		return r, fmt.Errorf("start a round: %w", err)
	}
	if err := d.out.Decode(&r); err != nil {
		return r, fmt.Errorf("read the driver's report: %w", err)
	}
	return r, nil
}

func (d *driver) stop() error {
	_ = d.in.Close() // Wait reports a driver that has failed
	if err := d.cmd.Wait(); err != nil {
		return fmt.Errorf("the driver failed: %w", err)
	}
	return nil
}
