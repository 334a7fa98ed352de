//go:build linux

package kubernetes

import (
	"bytes"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/admitd/admit/e2e/harness"
)

const (
	apiServer = "https://127.0.0.1:6443"
	apiToken  = "local"
	// inNamespace is the API path of the guide's namespace.
	inNamespace = "/api/v1/namespaces/prod"
)

const kubeconfig = `apiVersion: v1
kind: Config
current-context: test
clusters: [{name: test, cluster: {server: "` + apiServer + `", insecure-skip-tls-verify: true}}]
users: [{name: test, user: {token: ` + apiToken + `}}]
contexts: [{name: test, context: {cluster: test, user: test}}]
`

// startControlPlane starts etcd, the API server and the controllers, and writes dir/kubeconfig.
// moreFlags is by program.
func startControlPlane(t *testing.T, dir string, moreFlags map[string]string) {
	t.Helper()
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	must(t, err)
	must(t, writeFile(filepath.Join(dir, "accounts.key"), pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)})))
	must(t, writeFile(filepath.Join(dir, "users.csv"), []byte(apiToken+",admin,1,system:masters\n")))
	must(t, writeFile(filepath.Join(dir, "kubeconfig"), []byte(kubeconfig)))
	start := func(program, flags string) {
		cmd := exec.Command(program, strings.Fields(flags+" "+moreFlags[program])...)
		cmd.Dir = dir
		harness.StartProcess(t, filepath.Join(dir, program+".log"), cmd)
	}
	start("etcd", "--data-dir=etcd --unsafe-no-fsync")
	// Without the translation, `kubectl exec` reaches the kubelet as a WebSocket and not as SPDY.
	start("kube-apiserver", `--etcd-servers=http://127.0.0.1:2379 --bind-address=127.0.0.1 --advertise-address=`+hostIP+`
		--cert-dir=apiserver --token-auth-file=users.csv --service-cluster-ip-range=`+serviceRange+`
		--service-account-key-file=accounts.key --service-account-signing-key-file=accounts.key --service-account-issuer=`+apiServer+`
		--feature-gates=TranslateStreamCloseWebsocketRequests=false`)
	harness.WaitFor(t, patience, "the API server", func() bool { return api(http.MethodGet, "/readyz", nil, nil) == nil })
	start("kube-controller-manager", `--kubeconfig=kubeconfig --secure-port=0 --leader-elect=false --flex-volume-plugin-dir=flex
		--controllers=statefulset,job,garbagecollector,disruption,endpointslice,serviceaccount,pvc-protection`)
}

// unverified is for the API server's own certificate, and for probes, which verify none.
var unverified = &http.Client{Timeout: 20 * time.Second, Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}

// fields is a JSON object to send.
type fields = map[string]any

// api calls the API server. A PATCH is a JSON merge patch.
func api(method, path string, body fields, into any) error {
	var data []byte
	if body != nil {
		data, _ = json.Marshal(body)
	}
	req, err := http.NewRequest(method, apiServer+path, bytes.NewReader(data))
	if err != nil {
		return err
	}
	req.Header.Set("Authorization", "Bearer "+apiToken)
	req.Header.Set("Content-Type", "application/json")
	if method == http.MethodPatch {
		req.Header.Set("Content-Type", "application/merge-patch+json")
	}
	resp, err := unverified.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	data, err = io.ReadAll(resp.Body)
	switch {
	case err != nil:
		return err
	case resp.StatusCode >= 300:
		return fmt.Errorf("%s %s: %s: %s", method, path, resp.Status, data)
	case into == nil:
		return nil
	}
	return json.Unmarshal(data, into)
}

func list[T any](path string) ([]T, error) {
	var all struct{ Items []T }
	err := api(http.MethodGet, path, nil, &all)
	return all.Items, err
}

type metadata struct {
	Name, UID, DeletionTimestamp string
	Labels                       map[string]string
}

// every calls f five times a second until the test ends.
func every(t *testing.T, f func()) {
	done := make(chan struct{})
	t.Cleanup(func() { <-done })
	go func() {
		defer close(done)
		for sleep(t.Context().Done(), 200*time.Millisecond) {
			f()
		}
	}()
}

// sleep reports whether d passed before stop closed.
func sleep(stop <-chan struct{}, d time.Duration) bool {
	select {
	case <-stop:
		return false
	case <-time.After(d):
		return true
	}
}
