package e2e

import (
	"bufio"
	"cmp"
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/e2e/harness"
)

const gatewaysPage = "docs/start/gateways.md"

// balancerIP is the address from which HAProxy connects.
const balancerIP = "127.0.2.1"

const balancerConfig = `global
  nbthread 1
  maxconn 100
listen web
  mode http
  option forwardfor
  timeout connect 30s
  timeout client 30s
  timeout server 30s
  bind %s
  server gateway %s source ` + balancerIP

// paidCustomer has a plan that the test cannot use up.
const (
	paidCustomer = "ann@example.com"
	paidPlan     = `
  tenants:
    plans: {pro: {buckets: {rate: {capacity: 10000}}}}
    overrides: [{id: ` + paidCustomer + `, plan: pro}]`
)

// pageGateway is a real nginx, Caddy or Traefik with the page's configuration, and with its own pool and application.
type pageGateway struct {
	program  string
	failOpen bool
	// addr is that of an HAProxy in front of the gateway, and directAddr is its own.
	addr, directAddr string
	// served counts the requests that reached the application.
	served atomic.Int64
	// clients counts the addresses that newClient has used.
	clients atomic.Int64
}

func (g *pageGateway) pool() string {
	if g.failOpen {
		return strings.ToLower(g.program) + "-open"
	}
	return strings.ToLower(g.program) + "-closed"
}

func gatewayShell(t *testing.T, dir, script string) *exec.Cmd {
	cmd := exec.Command("sh", "-ec", script)
	path := []string{filepath.Dir(harness.Binary(t, "admitctl")), os.Getenv("PATH"), filepath.Dir(harness.FindNGINX(t))}
	cmd.Dir, cmd.Env = dir, []string{"HOME=" + dir, "PATH=" + strings.Join(path, ":")}
	return cmd
}

func saveGatewayFile(t *testing.T, dir, text string) {
	name, _, _ := strings.Cut(strings.TrimPrefix(text, "# "), "\n")
	err := os.WriteFile(filepath.Join(dir, name), []byte(text+"\n"), 0o600)
	if err != nil {
		t.Fatal(err)
	}
}

// startGatewayCluster starts three nodes with the page's policy and credentials, which it creates in dir.
// Rates do not refill during the test, and an address has four requests.
func startGatewayCluster(t *testing.T, dir string, gateways []*pageGateway) *harness.Cluster {
	page := blocks(strings.NewReplacer("period: 1m", "period: 24h", "100, refill: 100", "4, refill: 4").Replace(readPage(t, gatewaysPage)))
	policy, pool, _ := strings.Cut(strings.Join(page[0].lines, "\n"), "\n- name: edge")
	var scope string
	for _, g := range gateways {
		policy += "\n- name: " + g.pool() + pool + paidPlan
		scope += " --pool " + g.pool()
	}
	saveGatewayFile(t, dir, policy)
	forCluster := strings.NewReplacer(" --pool edge", scope, "node-1", "node-1=127.0.0.11,127.0.0.12,127.0.0.13")
	out, err := gatewayShell(t, dir, forCluster.Replace(strings.Join(page[1].lines, "\n"))).CombinedOutput()
	if err != nil {
		t.Fatalf("create the credentials: %v\n%s", err, out)
	}
	var flags []string
	for _, flag := range regexp.MustCompile(`(--\w+-\w+) (\S+)`).FindAllStringSubmatch(strings.Join(page[2].lines, "\n"), -1) {
		if flag[1] != "--drain-delay" {
			flag[2] = filepath.Join(dir, flag[2])
		}
		flags = append(flags, flag[1:]...)
	}
	fixedHTTPAddr := func(n *harness.Node) { harness.With("--http-addr", harness.FreeAddr(t))(n) } // for restarts
	return harness.StartCluster(t, harness.Folder(t), members, harness.With(flags...), fixedHTTPAddr,
		harness.WithCredentials(client.WithTLSFiles(filepath.Join(dir, "certs", "ca.crt"), "", ""), client.WithTokenFile(filepath.Join(dir, "ops.token"))))
}

// instructions returns the gateway's section of the page, with the edits that the page gives for a load balancer, a cluster and failing open.
func (g *pageGateway) instructions(t *testing.T, nodes []*harness.Node) string {
	page := readPage(t, gatewaysPage)
	section := regexp.MustCompile(`(?s)### ` + g.program + `\n(.*?)\n##`).FindStringSubmatch(page)[1]
	section = strings.NewReplacer("203.0.113.0/24", balancerIP, "acme globex", "acme globex "+paidCustomer).Replace(section)
	section = regexp.MustCompile(`\tglobex( .*\n)`).ReplaceAllString(section, "${0}"+paidCustomer+"$1")
	if g.failOpen {
		edit := regexp.MustCompile(g.program + " \\| `(.*)` \\| `(.*)`").FindStringSubmatch(page)
		section = strings.Replace(section, edit[1], edit[2], 1)
	}
	return regexp.MustCompile(`.*# a line for each node\n`).ReplaceAllStringFunc(section, func(line string) (lines string) {
		for _, n := range nodes {
			lines += strings.Replace(line, "127.0.0.1:7422", n.HTTPAddr(), 1)
		}
		return lines
	})
}

// start runs the gateway in a copy of the directory setup.
func (g *pageGateway) start(t *testing.T, setup string, nodes []*harness.Node) {
	dir := harness.Folder(t)
	err := os.CopyFS(dir, os.DirFS(setup))
	if err != nil {
		t.Fatal(err)
	}
	app := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		g.served.Add(1)
		body, _ := io.ReadAll(r.Body)
		w.Header().Set("Saw-Body", string(body))
		for _, name := range []string{"Authorization", "RateLimit-Policy"} {
			w.Header().Set("Saw-"+name, r.Header.Get(name))
		}
	}))
	t.Cleanup(app.Close)
	g.addr, g.directAddr = harness.FreeAddr(t), harness.FreeAddr(t)
	saveGatewayFile(t, dir, "# haproxy.cfg\n"+fmt.Sprintf(balancerConfig, g.addr, g.directAddr))
	harness.StartProcess(t, filepath.Join(dir, "haproxy.log"), gatewayShell(t, dir, "exec haproxy -db -f haproxy.cfg"))
	addrs := map[string]string{"8000": app.Listener.Addr().String(), "8080": g.directAddr, "8081": harness.FreeAddr(t)}
	section := regexp.MustCompile(`\b80(00|80|81)\b`).ReplaceAllStringFunc(g.instructions(t, nodes), func(port string) string {
		return strings.TrimPrefix(addrs[port], "127.0.0.1:")
	})
	// Without a master process, nginx leaves no worker behind when it is killed.
	for _, b := range blocks(strings.NewReplacer("/edge/", "/"+g.pool()+"/", "daemon off;", "daemon off; master_process off;").Replace(section)) {
		text := strings.Join(b.lines, "\n")
		if b.lang != "sh" {
			saveGatewayFile(t, dir, text)
			continue
		}
		script := regexp.MustCompile(`(.*) > gateway.log.*`).ReplaceAllString(text, "exec $1")
		harness.StartProcess(t, filepath.Join(dir, g.pool()+".log"), gatewayShell(t, dir, script))
	}
}

// gatewayRequest is sent as it is spelled. It defaults to a GET of / from 127.0.0.1.
type gatewayRequest struct {
	from, customer, method, target, body string
	// headers has a line for each header.
	headers string
	// direct bypasses the load balancer.
	direct bool
}

func basicCredential(customer string) string {
	return "Basic " + base64.StdEncoding.EncodeToString([]byte(customer+":secret"))
}

// send returns a response without its body. Its status is 0 if there is none.
func (g *pageGateway) send(r gatewayRequest) *http.Response {
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(cmp.Or(r.from, "127.0.0.1"))}}
	addr := g.addr
	if r.direct {
		addr = g.directAddr
	}
	conn, err := dialer.Dial("tcp", addr)
	if err != nil {
		return &http.Response{Status: err.Error()}
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(25 * time.Second)) // below the gateways' default timeouts
	head := fmt.Sprintf("%s %s HTTP/1.1\nHost: api.test\nAuthorization: %s\n%s", cmp.Or(r.method, "GET"), cmp.Or(r.target, "/"), basicCredential(r.customer), r.headers)
	// A gateway may respond before it has read everything.
	_, _ = io.WriteString(conn, strings.ReplaceAll(strings.TrimSuffix(head, "\n")+"\n\n"+r.body, "\n", "\r\n"))
	resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return &http.Response{Status: err.Error()}
	}
	return resp
}

// newClient returns a request of paidCustomer from an unused address.
func (g *pageGateway) newClient() gatewayRequest {
	n := g.clients.Add(1)
	return gatewayRequest{customer: paidCustomer, from: fmt.Sprintf("127.1.%d.%d", n/250, n%250+1)}
}

// burst sends a request once for each node, concurrently. It returns a response without the wanted status, if there is one.
func (g *pageGateway) burst(r gatewayRequest, want int) *http.Response {
	responses := make([]*http.Response, members)
	var all sync.WaitGroup
	for i := range responses {
		all.Go(func() { responses[i] = g.send(r) })
	}
	all.Wait()
	return responses[max(slices.IndexFunc(responses, func(resp *http.Response) bool { return resp.StatusCode != want }), 0)]
}

// await repeats a burst until all of it gets a status.
func (g *pageGateway) await(t *testing.T, r gatewayRequest, want int) (last *http.Response) {
	t.Helper()
	settled := harness.Eventually(time.Minute, func() bool {
		last = g.burst(r, want)
		return last.StatusCode == want
	})
	if !settled {
		t.Fatalf("got %s, want %d", last.Status, want)
	}
	return last
}
