package harness

import (
	"fmt"
	"net"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/admitd/admit/internal/dev/mark"
)

// StartPgBouncer runs PgBouncer in front of p until the test ends and returns its URL.
// Settings are lines of its configuration, such as "pool_mode = session".
func StartPgBouncer(t testing.TB, p *Postgres, settings ...string) string {
	t.Helper()
	return startPgBouncer(t, p, freeAddr(t, "127.0.0.1"), settings)
}

// StartPgBouncers is StartPgBouncer for n processes that share one port.
func StartPgBouncers(t testing.TB, p *Postgres, n int, settings ...string) (pooled string) {
	t.Helper()
	addr := freeAddr(t, "127.0.0.1")
	for range n {
		pooled = startPgBouncer(t, p, addr, append([]string{"so_reuseport = 1"}, settings...))
	}
	return pooled
}

func startPgBouncer(t testing.TB, p *Postgres, addr string, settings []string) string {
	t.Helper()
	program, err := exec.LookPath("pgbouncer")
	if err != nil {
		if program, err = exec.LookPath("/usr/sbin/pgbouncer"); err != nil {
			mark.Missing(t, "pgbouncer")
		}
	}
	server, err := url.Parse(p.URL)
	if err != nil {
		t.Fatal(err)
	}
	dir := Folder(t)
	host, port, _ := net.SplitHostPort(addr)
	config := fmt.Sprintf(`[databases]
postgres = host=%s port=%s user=postgres
[pgbouncer]
listen_addr = %s
listen_port = %s
unix_socket_dir =
auth_type = any
%s
`, server.Hostname(), server.Port(), host, port, strings.Join(settings, "\n"))
	if err := os.WriteFile(filepath.Join(dir, "pgbouncer.ini"), []byte(config), 0o644); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(program, "pgbouncer.ini")
	cmd.Dir, cmd.SysProcAttr = dir, &syscall.SysProcAttr{Credential: unprivilegedOwner(t, dir)}
	pooled := "postgres://postgres@" + addr + "/postgres"
	t.Cleanup(launchDatabase(t, dir, cmd, findDatabaseTool(t, "psql"), pooled, "-Xc", "SELECT 1").Kill)
	return pooled
}
