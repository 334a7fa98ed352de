//go:build linux

package nspawn

import (
	"fmt"
	"strings"
	"testing"
)

const nodeAddrs = "10.0.0.1:7420,10.0.0.2:7420,10.0.0.3:7420"

// The steps share one cluster, and each leaves it healthy.
func TestUnits(t *testing.T) {
	t.Parallel()
	host := newShell(t)
	host.run(`admitctl certs init --dir prod node-1=10.0.0.1 node-2=10.0.0.2 node-3=10.0.0.3
		admitctl token new deploy --file tokens --role admin > deploy.token
		admitctl token new reports --file tokens --role reader > reports.token`)
	nodes := []shell{bootDebian(host, 1), bootDebian(host, 2), bootDebian(host, 3)}
	for _, step := range []struct {
		name string
		run  func(host shell, nodes []shell)
	}{
		{"install", install}, {"restart", restart}, {"revoke", revoke}, {"restore", restore}, {"recover", recoverSurvivor},
		{"worker", sidecarAndWorker}, {"proxy", restartProxy}, {"built-in node", proxyWithNode},
	} {
		t.Log(step.name)
		step.run(host, nodes)
	}
}

// bootDebian returns root's shell on a machine that has the files that the manual asks for.
func bootDebian(host shell, n int) shell {
	c := newContainer(host, n)
	host.run(`root=%s node=prod/node-%d
		cp -a "$PREPARED/debian" $root
		mkdir $root/etc/admit
		cp -R "$PREPARED"/image/usr/local/bin/* "$REPO/deploy" tokens reports.token $root
		cp tokens deploy.token prod/ca.crt $root/etc/admit
		cp $node.crt $root/etc/admit/node.crt
		cp $node.key $root/etc/admit/node.key`, c.name, n)
	c.start("systemd", "--boot --directory="+c.name)
	host.t.Cleanup(func() { host.run("%s journalctl > %s-journal.log", c.enter(), c.name) })
	root := shell{t: host.t, enter: strings.Fields(c.enter()), env: []string{
		"PATH=" + systemPath, "ADMIT_ADDR=" + nodeAddrs, "ADMIT_CA_CERT=/etc/admit/ca.crt", "ADMIT_TOKEN_FILE=/etc/admit/deploy.token",
	}}
	root.await("systemctl is-active multi-user.target")
	root.write("/etc/admit/admitd.yaml", codeBlock(host.t, "# admitd.yaml")+
		fmt.Sprintf("grpc_addr: %s:7420\npeer_addr: %[1]s:7421\nhttp_addr: %[1]s:7422", c.ip))
	return root
}

func awaitHealthy(host shell) {
	host.t.Helper()
	host.await("for n in 1 2 3; do curl -fsS --cacert prod/ca.crt https://10.0.0.$n:7422/readyz?voter; done")
}

// The first node must finish starting while it has no peers.
func install(host shell, nodes []shell) {
	for _, node := range nodes {
		node.follow("enable --now admitd")
	}
	awaitHealthy(host)
	nodes[0].await("admitctl due schedule email --tenant acme --key invoice-1")
	nodes[0].await("ls /var/lib/admit-backups/*.backup")
}

func restart(host shell, nodes []shell) {
	typoFailsRestart(nodes[0], "admitd", "admitd.yaml")
	for i, node := range nodes {
		node.run("NODE=10.0.0.%d\n%s", i+1, codeBlock(host.t, "check-restart"))
		host.run("curl -fsS --cacert prod/ca.crt https://10.0.0.%d:7422/healthz", i+1)
	}
	survivesCrash(nodes[0], "admitd")
	awaitHealthy(host)
}

func typoFailsRestart(root shell, unit, config string) {
	root.t.Helper()
	root.run("echo 'log_levle: warn' >> /etc/admit/%s; ! systemctl restart %s", config, unit)
	root.run("sed -i /log_levle/d /etc/admit/%s; systemctl restart %s", config, unit)
}

func survivesCrash(root shell, unit string) {
	root.t.Helper()
	pid := root.run("systemctl show -P MainPID %s", unit)
	root.run("systemctl kill --kill-who=main --signal=KILL %s", unit)
	root.await("[ $(systemctl show -P MainPID %s) != %s ]; systemctl is-active %[1]s", unit, pid)
}

func revoke(host shell, nodes []shell) {
	const gauge = `curl -fsS --cacert prod/ca.crt -H "Authorization: Bearer $(cat deploy.token)" https://10.0.0.1:7422/metrics |
		grep -Fx 'admit_process_reload_failed{files="tokens"} %d'`
	first := nodes[0]
	first.run("[ ! -e /bin/kill ]; systemctl reload admitd")
	first.await("journalctl -u admitd | grep 'read certificates and tokens anew'")

	first.run("cp tokens /etc/admit/new; mv /etc/admit/new /etc/admit/tokens")
	host.await(gauge, 1)
	first.run("chown admit /etc/admit/tokens")
	host.await(gauge, 0)

	first.await("admitctl health --token-file reports.token")
	for i, node := range nodes {
		node.run("admitctl token revoke reports --file tokens")
		node.follow("/etc/admit/tokens.new")
		node.await("admitctl health --addr 10.0.0.%d:7420 --token-file reports.token 2>&1 | grep UNAUTHENTICATED", i+1)
	}
}

func restore(host shell, nodes []shell) {
	nodes[0].await("admitctl cluster backup admit.backup")
	for _, node := range nodes {
		node.follow("systemctl stop")
	}
	nodes[0].follow("systemctl start")
	startWithJob(host, nodes)
}

func recoverSurvivor(host shell, nodes []shell) {
	for _, lost := range nodes[1:] {
		lost.run("systemctl stop admitd; rm -r /var/lib/admit")
	}
	nodes[0].run("systemctl stop admitd; admitd recover --data /var/lib/admit")
	startWithJob(host, nodes)
}

// startWithJob starts the nodes in order, and checks that they have the job of the first step.
func startWithJob(host shell, nodes []shell) {
	host.t.Helper()
	for _, node := range nodes {
		node.run("systemctl start admitd")
	}
	awaitHealthy(host)
	nodes[0].await("admitctl due list email | grep invoice-1")
}
