package harness

import (
	"errors"
	"net"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/admitd/admit/internal/dev/mark"
)

// StartRedis runs an empty Redis server until the test ends and returns its URL.
func StartRedis(t testing.TB) string {
	t.Helper()
	server, client := findDatabaseTool(t, "redis-server"), findDatabaseTool(t, "redis-cli")
	dir, addr := Folder(t), freeAddr(t, "127.0.0.1")
	host, port, _ := net.SplitHostPort(addr)
	url := "redis://" + addr
	p := launchDatabase(t, dir, exec.Command(server, "--bind", host, "--port", port, "--dir", dir, "--save", ""), client, "-u", url, "ping")
	t.Cleanup(func() { p.Stop(time.Minute) })
	return url
}

// StartPostgres runs an empty PostgreSQL server until the test ends and returns its URL.
func StartPostgres(t testing.TB) string {
	t.Helper()
	return StartPostgresWith(t).URL
}

// Postgres is a PostgreSQL server that can be crashed.
type Postgres struct {
	URL     string
	process *Process
	serve   func() *Process
}

// Crash stops the server without a checkpoint, and starts it again at the same address.
func (p *Postgres) Crash() {
	p.process.signal(syscall.SIGQUIT)
	<-p.process.exited
	p.process = p.serve()
}

// StartPostgresWith is StartPostgres with more server arguments. fsync is off unless they set it.
func StartPostgresWith(t testing.TB, args ...string) *Postgres {
	t.Helper()
	mark.Slow(t, "starts PostgreSQL")
	client := findDatabaseTool(t, "psql")
	dir := Folder(t)
	owner := unprivilegedOwner(t, dir)
	command := func(name string, args ...string) *exec.Cmd {
		cmd := exec.Command(findDatabaseTool(t, name), args...)
		cmd.Dir, cmd.SysProcAttr = dir, &syscall.SysProcAttr{Credential: owner}
		return cmd
	}
	if out, err := command("initdb", "-D", "data", "-U", "postgres", "-A", "trust", "--no-sync", "--no-locale").CombinedOutput(); err != nil {
		t.Fatalf("initdb: %v\n%s", err, out)
	}
	addr := freeAddr(t, "127.0.0.1")
	host, port, _ := net.SplitHostPort(addr)
	url := "postgres://postgres@" + addr + "/postgres"
	args = append([]string{"-D", "data", "-h", host, "-p", port, "-k", "", "-F"}, args...)
	p := &Postgres{URL: url, serve: func() *Process {
		return launchDatabase(t, dir, command("postgres", args...), client, url, "-Xc", "SELECT 1")
	}}
	p.process = p.serve()
	t.Cleanup(func() { p.process.Stop(time.Minute) })
	return p
}

// launchDatabase starts a server and waits until the probe command succeeds. The caller stops it.
func launchDatabase(t testing.TB, dir string, server *exec.Cmd, probe ...string) *Process {
	t.Helper()
	p := start(t, filepath.Join(dir, "log"), server)
	if err := p.waitReady(time.Minute, func() bool { return exec.Command(probe[0], probe[1:]...).Run() == nil }); err != nil {
		p.Kill()
		t.Fatal(err)
	}
	return p
}

func findDatabaseTool(t testing.TB, name string) string {
	t.Helper()
	if path, err := exec.LookPath(name); err == nil {
		return path
	}
	// Debian keeps PostgreSQL's server programs out of PATH.
	found, _ := filepath.Glob("/usr/lib/postgresql/*/bin/" + name)
	if len(found) == 0 {
		mark.Missing(t, "%s", name)
	}
	return found[len(found)-1]
}

// unprivilegedOwner gives dir to the user "nobody" if the test runs as root, because
// PostgreSQL does not run as root. Otherwise it returns nil.
func unprivilegedOwner(t testing.TB, dir string) *syscall.Credential {
	t.Helper()
	if os.Geteuid() != 0 {
		return nil
	}
	nobody, err := user.Lookup("nobody")
	if err != nil {
		t.Fatal(err)
	}
	uid, uidErr := strconv.Atoi(nobody.Uid)
	gid, gidErr := strconv.Atoi(nobody.Gid)
	if err := errors.Join(uidErr, gidErr, os.Chown(dir, uid, gid)); err != nil {
		t.Fatal(err)
	}
	return &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}
}
