package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/admitd/admit/bench/machine"
	"github.com/admitd/admit/bench/system"
)

// masterKey authenticates callers to LiteLLM.
var masterKey = "sk-" + rand.Text()

// liteLLMConfig takes the model and the mock's URL. The limits are those of admitd.Proxy.
const liteLLMConfig = `model_list:
- model_name: %[1]s
  litellm_params: {model: openai/%[1]s, api_base: "%[2]s/v1", api_key: mock, rpm: 100000000, tpm: 100000000000}
router_settings:
  optional_pre_call_checks: [enforce_model_rate_limits]
general_settings:
  disable_model_info_refresh: true
`

// liteLLMEnv is LiteLLM's whole environment, so that it finds no database, provider key or license.
var liteLLMEnv = []string{
	"LITELLM_MODE=PRODUCTION", "LITELLM_LOG=ERROR", "LITELLM_MASTER_KEY=" + masterKey,
	// Use the bundled files, and contact nothing but the mock.
	"LITELLM_LOCAL_MODEL_COST_MAP=True", "LITELLM_LOCAL_ANTHROPIC_BETA_HEADERS=True", "LITELLM_LOCAL_AUTOROUTER_PRESETS=True",
	"LITELLM_LOCAL_BLOG_POSTS=True", "LITELLM_LOCAL_POLICY_TEMPLATES=True", "LITELLM_TELEMETRY_DISABLED=true", "HF_HUB_OFFLINE=1",
	// By default a worker opens at most 500 connections to a provider.
	fmt.Sprint("AIOHTTP_CONNECTOR_LIMIT_PER_HOST=", streams),
}

// liteLLM is LiteLLM's proxy, without a database.
type liteLLM struct {
	venv, target  string
	workers       int
	addr, version string
	processes     system.Processes
}

func (l *liteLLM) Name() string     { return sideNames[peer] }
func (l *liteLLM) Version() string  { return l.version }
func (l *liteLLM) Processes() []int { return l.processes.IDs() }
func (l *liteLLM) URL() string      { return "http://" + l.addr }

// Stop kills the process group, because after a failure the workers can take minutes to drain.
func (l *liteLLM) Stop() error {
	for _, p := range l.processes {
		if err := syscall.Kill(-p.ID(), syscall.SIGKILL); err != nil {
			return fmt.Errorf("kill LiteLLM: %w", err)
		}
	}
	return nil
}

func (l *liteLLM) Start(ctx context.Context, dir string) error {
	bin, err := filepath.Abs(filepath.Join(l.venv, "bin"))
	if err != nil {
		return err
	}
	version, err := exec.CommandContext(ctx, filepath.Join(bin, "python"), "-c", "from importlib.metadata import version; print(version('litellm'))").Output()
	if err != nil {
		return fmt.Errorf("find LiteLLM in %s: %w; make -C bench proxy installs it", l.venv, err)
	}
	l.version = strings.TrimSpace(string(version))
	if err := os.WriteFile(filepath.Join(dir, "config.yaml"), fmt.Appendf(nil, liteLLMConfig, model, l.target), 0o644); err != nil {
		return fmt.Errorf("configure LiteLLM: %w", err)
	}
	addrs, err := system.FreeAddrs(1)
	if err != nil {
		return err
	}
	l.addr = addrs[0]
	host, port, _ := net.SplitHostPort(l.addr)
	// The timeouts keep uvicorn from closing idle callers, and from killing a worker that is only busy.
	cmd := exec.Command(filepath.Join(bin, "litellm"), "--config", "config.yaml",
		"--host", host, "--port", port, "--num_workers", strconv.Itoa(l.workers),
		"--keepalive_timeout", "600", "--timeout_worker_healthcheck", "600")
	cmd.Dir, cmd.Env = dir, append([]string{"HOME=" + dir, "PATH=" + bin}, liteLLMEnv...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	p, err := system.StartProcess(filepath.Join(dir, "litellm.log"), cmd)
	if err != nil {
		return err
	}
	l.processes = system.Processes{p}
	return p.Await(ctx, l.ready)
}

// ready also waits until LiteLLM is idle, because the first worker responds while the others still start.
func (l *liteLLM) ready(ctx context.Context) error {
	const window = 500 * time.Millisecond
	if _, err := system.Get(ctx, l.URL()+"/health/liveliness"); err != nil {
		return err
	}
	before, err := machine.Used(l.Processes())
	if err != nil {
		return err
	}
	time.Sleep(window)
	after, err := machine.Used(l.Processes())
	if err == nil && after-before > window/25 {
		return fmt.Errorf("it used %v of CPU time in %v without a request", after-before, window)
	}
	return err
}
