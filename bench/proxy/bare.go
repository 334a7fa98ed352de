package main

import (
	"context"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"

	"github.com/admitd/admit/bench/system"
)

// bareProxy is the standard library's reverse proxy in a process of its own: the limit for any proxy that is built on it.
type bareProxy struct {
	target, addr string
	processes    system.Processes
}

// bareCommand, followed by an address and a target, makes this program serve as the bareProxy.
const bareCommand = "serve-bare"

func (b *bareProxy) Name() string     { return sideNames[bare] }
func (b *bareProxy) Version() string  { return runtime.Version() }
func (b *bareProxy) Processes() []int { return b.processes.IDs() }
func (b *bareProxy) Stop() error      { return b.processes.Stop() }
func (b *bareProxy) URL() string      { return "http://" + b.addr }

func (b *bareProxy) Start(ctx context.Context, dir string) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	addrs, err := system.FreeAddrs(1)
	if err != nil {
		return err
	}
	b.addr = addrs[0]
	p, err := system.StartProcess(filepath.Join(dir, "bare.log"), exec.Command(self, bareCommand, b.addr, b.target))
	if err != nil {
		return err
	}
	b.processes = system.Processes{p}
	probe := newChat(b.URL(), false, shortWords)
	defer probe.Close()
	return p.Await(ctx, func(ctx context.Context) error {
		_, err := probe.Do(ctx, 0)
		return err
	})
}

// serveBare changes only the number of idle connections, of which the default keeps two.
func serveBare(addr, target string) error {
	to, err := url.Parse(target)
	if err != nil {
		return err
	}
	p := httputil.NewSingleHostReverseProxy(to)
	p.Transport = &http.Transport{MaxIdleConnsPerHost: streams, DisableCompression: true}
	return http.ListenAndServe(addr, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// Otherwise a fast response closes the request's body while the transport still reads it.
		_ = http.NewResponseController(w).EnableFullDuplex()
		p.ServeHTTP(w, r)
	}))
}
