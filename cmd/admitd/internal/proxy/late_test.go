package proxy_test

import (
	"io"
	"net"
	"net/http"
	"sync"
	"testing"
	"time"
)

// gatedWriter blocks while its mutex is held.
type gatedWriter struct {
	io.Writer
	gate *sync.Mutex
}

func (w gatedWriter) Write(p []byte) (int, error) {
	w.gate.Lock()
	defer w.gate.Unlock()
	return w.Writer.Write(p)
}

// relay returns an address of the node whose responses are held back while gate is locked.
func (r *rig) relay(gate *sync.Mutex) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		r.t.Fatal(err)
	}
	r.t.Cleanup(func() { l.Close() })
	pass := func(to io.Writer, from, other net.Conn) {
		io.Copy(to, from)
		from.Close()
		other.Close()
	}
	go func() {
		for {
			in, err := l.Accept()
			if err != nil {
				return
			}
			out, err := net.Dial("tcp", r.node.GRPCAddr())
			if err != nil {
				in.Close()
				continue
			}
			go pass(out, in, out)
			go pass(gatedWriter{in, gate}, out, in)
		}
	}()
	return l.Addr().String()
}

// The target counts a call when it arrives, so a grant that was held up must not be used just before the next.
func TestALateGrantDoesNotCrowdTheNext(t *testing.T) {
	t.Parallel()
	const period = 3 * time.Second
	arrivals := make(chan time.Time, 2)
	r := newRig(t, "buckets: [{name: calls, scope: POOL, capacity: 1, period: 3s, sliding: true}]", func(http.ResponseWriter, *http.Request) {
		arrivals <- time.Now()
	})
	var gate sync.Mutex
	r.cluster = r.relay(&gate)
	r.start("")
	r.want(r.post("warm-up", "/", ""), http.StatusOK, "")
	<-arrivals
	first := r.later("a", "/")
	r.await(0, 1)
	gate.Lock()
	second := r.later("b", "/")
	r.await(1, 1)
	time.Sleep(period * 3 / 4)
	gate.Unlock()
	r.want(<-first, http.StatusOK, "")
	r.want(<-second, http.StatusOK, "")
	if a, b := <-arrivals, <-arrivals; b.Sub(a) < period/2 {
		t.Errorf("the target got two calls within %s, and allows one in %s", b.Sub(a), period)
	}
}
