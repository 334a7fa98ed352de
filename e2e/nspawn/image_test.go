//go:build linux

package nspawn

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/admitd/admit/internal/dev/mark"
)

// service has the settings of one container, with Compose's names.
type service struct {
	User        string
	Command     []string
	Environment map[string]string
	Healthcheck struct{ Test []string }
	Secrets     []struct{ Source, Target string }
	Volumes     []volume
}

type volume struct{ Source, Target string }

// ociConfig is a jq program that applies a service to the image's settings.
const ociConfig = `input as $s | (if $s.User == "" then .User else $s.User end | split(":") | map(tonumber)) as [$uid, $gid] | {
	ociVersion: "1.0.0", root: {path: "rootfs"},
	process: {
		args: (.Entrypoint + $s.Command), env: (.Env + ($s.Environment // {} | to_entries | map(.key + "=" + .value))),
		cwd: "/", user: {$uid, $gid}, capabilities: {bounding: [], effective: [], permitted: [], inheritable: [], ambient: []}}}`

// runImage stands in for a container engine. The root is read-only, a new volume is a copy of the image's /var/lib/admit,
// and the file hosts replaces DNS.
func runImage(c *container, s service) {
	settings, err := json.Marshal(s)
	if err != nil {
		c.host.t.Fatal(err)
	}
	c.host.write("service.json", string(settings))
	c.host.run(`rm -rf %[1]s; mkdir %[1]s; touch hosts
		cp -a "$PREPARED/image" %[1]s/rootfs
		jq '%s' "$PREPARED/image.json" service.json > %[1]s/config.json`, c.name, ociConfig)
	args := "--read-only --no-new-privileges=yes --bind-ro=$PWD/hosts:/etc/hosts --oci-bundle=" + c.name
	for _, v := range s.Volumes {
		c.host.run(`[ -d %[1]s ] || cp -a "$PREPARED/image/var/lib/admit" %[1]s; mkdir -p %s/rootfs%s`, v.Source, c.name, v.Target)
		args += fmt.Sprintf(" --bind=$PWD/%s:%s", v.Source, v.Target)
	}
	for _, secret := range s.Secrets {
		args += fmt.Sprintf(" --bind-ro=$PWD/secrets/%s:/run/secrets/%s", secret.Source, filepath.Base(secret.Target))
	}
	c.start("admitd", args)
}

func composeServices(host shell) map[string]service {
	compose, err := exec.LookPath("docker-compose")
	if err != nil {
		mark.Missing(host.t, "docker-compose")
	}
	config := host.run(`ADMIT_UID=1000 %s --file "$REPO/deploy/compose/compose.yaml" config --format json`, compose)
	var project struct{ Services map[string]service }
	err = json.Unmarshal([]byte(config), &project)
	if err != nil {
		host.t.Fatalf("%v in:\n%s", err, config)
	}
	return project.Services
}

func TestImageRunsComposeCluster(t *testing.T) {
	t.Parallel()
	host := newShell(t)
	host.run(`admitctl certs init --dir secrets node-1=node-1 node-2=node-2 node-3=node-3
		admitctl token new ops --file secrets/tokens --role admin > secrets/ops.token
		chown -R 1000:1000 secrets`)
	services, containers := composeServices(host), map[string]*container{}
	for name := range services {
		containers[name] = newContainer(host, 11+len(containers))
		host.run("echo %s %s >> hosts", containers[name].ip, name)
	}
	const admitctl = "%s admitctl --ca-cert=/run/secrets/ca.crt --token-file=/run/secrets/ops.token "
	for round, signal := range []string{"KILL", "TERM"} {
		for name, c := range containers {
			runImage(c, services[name])
		}
		for name, c := range containers {
			host.await("%s --setuid 1000 --setgid 65532 %s", c.enter(), strings.Join(services[name].Healthcheck.Test[1:], " "))
		}
		host.await(admitctl+"due schedule email --tenant acme --key job-%d", containers["node-1"].enter(), round)
		host.await(admitctl+"due list email | grep job-0", containers["node-2"].enter())
		for name, c := range containers {
			code := c.stop(signal)
			if signal == "TERM" && code != 0 {
				t.Errorf("%s exited with %d after SIGTERM", name, code)
			}
		}
	}
}

func TestImageKeepsDataInItsVolume(t *testing.T) {
	t.Parallel()
	host := newShell(t)
	c := newContainer(host, 21)
	proxy := strings.Fields("proxy --target http://127.0.0.1:8000 --pool email --tenant acme")
	for dir, s := range map[string]service{
		"node":        {Volumes: []volume{{"node", "/var/lib/admit"}}},
		"usual/proxy": {Command: proxy, Volumes: []volume{{"usual", "/var/lib/admit"}}},
		"mounted":     {Command: proxy, Volumes: []volume{{"mounted", "/var/lib/admit-proxy"}}},
	} {
		runImage(c, s)
		host.await("%s admitctl health | grep email", c.enter())
		c.stop("TERM")
		host.run("ls %s/node.json", dir)
	}
}
