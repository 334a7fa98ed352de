package harness

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// StartGRPCProxy starts an nginx with its default limits in front of a gRPC server, and returns
// its address. locations are added to its server block.
func StartGRPCProxy(t testing.TB, dir, upstream, locations string) (addr string) {
	t.Helper()
	program, addr := FindNGINX(t), freeAddr(t, "127.0.0.1")
	config := filepath.Join(dir, "nginx.conf")
	text := fmt.Sprintf(`daemon off; master_process off; pid %[1]s/nginx.pid;
events {}
http {
    access_log off;
    client_body_temp_path %[1]s/body; proxy_temp_path %[1]s/proxy; fastcgi_temp_path %[1]s/fastcgi;
    uwsgi_temp_path %[1]s/uwsgi; scgi_temp_path %[1]s/scgi;
    server { listen %[2]s http2; location / { grpc_pass grpc://%[3]s; } %[4]s }
}`, dir, addr, upstream, locations)
	if err := os.WriteFile(config, []byte(text), 0o644); err != nil {
		t.Fatalf("write nginx's configuration: %v", err)
	}
	process := start(t, filepath.Join(dir, "nginx.log"), exec.Command(program, "-c", config, "-e", filepath.Join(dir, "nginx-error.log"), "-p", dir))
	t.Cleanup(process.Kill)
	WaitFor(t, hangLimit, "nginx to listen", func() bool {
		conn, err := net.Dial("tcp", addr)
		return err == nil && conn.Close() == nil
	})
	return addr
}
