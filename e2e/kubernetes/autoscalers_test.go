//go:build linux

package kubernetes

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/admitd/admit/e2e/harness"
)

const prometheusURL = "http://prometheus.monitoring.svc:9090"

// background runs a server in the operator's directory until the step ends.
func (o operator) background(program, flags string, env ...string) *harness.Process {
	cmd := exec.Command(program, strings.Fields(flags)...)
	cmd.Dir, cmd.Env = o.dir, append(env, o.env...)
	return harness.StartProcess(o.t, filepath.Join(o.dir, filepath.Base(program)+".log"), cmd)
}

// configurePrometheus gives Prometheus its name, and the nodes as targets.
func configurePrometheus(o operator, nodes []*podWorker) {
	var targets []string
	for _, n := range nodes {
		targets = append(targets, "'"+n.ip+":7422'")
	}
	must(o.t, writeFile(filepath.Join(o.dir, "prometheus.yaml"), fmt.Appendf(nil, `scrape_configs:
- job_name: admit
  scrape_interval: 2s
  scheme: https
  tls_config: {ca_file: certs/ca.crt, server_name: admit.prod.svc}
  authorization: {credentials_file: metrics.token}
  static_configs: [{targets: [%s]}]
`, strings.Join(targets, ", "))))
	o.run("echo 127.0.0.1 localhost prometheus.monitoring.svc > hosts; mount --bind hosts /etc/hosts")
}

func startPrometheus(o operator) *harness.Process {
	p := o.background(harness.FindProm(o.t, "prometheus"), "--config.file=prometheus.yaml --storage.tsdb.path=tsdb --web.listen-address=127.0.0.1:9090")
	// After a restart, queries return the old samples until the first scrape.
	awaitQuery(o, fmt.Sprintf("min(timestamp(admit_jobs_runnable)) > %d", time.Now().Unix()))
	return p
}

// awaitQuery waits until a query has a result.
func awaitQuery(o operator, query string) {
	o.t.Helper()
	harness.WaitFor(o.t, patience, query, func() bool {
		var body struct{ Data struct{ Result []any } }
		resp, err := http.Get(prometheusURL + "/api/v1/query?query=" + url.QueryEscape(query))
		if err != nil {
			return false
		}
		defer resp.Body.Close()
		return json.NewDecoder(resp.Body).Decode(&body) == nil && len(body.Data.Result) > 0
	})
}

// externalMetricsAPI has the API server forward to the server that serveExternalMetrics starts.
const externalMetricsAPI = `apiVersion: v1
kind: Service
metadata: {name: external-metrics, namespace: default}
spec: {type: ExternalName, externalName: localhost}
---
apiVersion: apiregistration.k8s.io/v1
kind: APIService
metadata: {name: v1beta1.external.metrics.k8s.io}
spec:
  group: external.metrics.k8s.io
  version: v1beta1
  service: {name: external-metrics, namespace: default, port: 6444}
  insecureSkipTLSVerify: true
  groupPriorityMinimum: 100
  versionPriority: 100
`

func autoscalerFile(name string) string { return filepath.Join(os.Getenv(autoscalersEnv), name) }

func serveExternalMetrics(o operator, program, flags string, env ...string) {
	o.background(autoscalerFile(program), flags+` --bind-address=127.0.0.1 --secure-port=6444 --authentication-skip-lookup
		--authentication-kubeconfig=../kubeconfig --authorization-kubeconfig=../kubeconfig --lister-kubeconfig=../kubeconfig`, env...)
	must(o.t, writeFile(filepath.Join(o.dir, "external-metrics.yaml"), []byte(externalMetricsAPI)))
	o.run("kubectl apply -f external-metrics.yaml")
	harness.WaitFor(o.t, patience, program, func() bool {
		return api(http.MethodGet, "/apis/external.metrics.k8s.io/v1beta1", nil, nil) == nil
	})
}

// shortWindow, like the other patches below, only shortens the example's waits.
const shortWindow = `{"behavior": {"scaleDown": {"stabilizationWindowSeconds": 4}}}`

func startHPA(o operator) {
	serveExternalMetrics(o, "prometheus-adapter", "--config=adapter.yaml --cert-dir=adapter --metrics-relist-interval=5s --metrics-max-age=1m --prometheus-url="+prometheusURL)
	o.run(o.block(autoscalingGuide, "hpa.yaml"))
	o.run(`kubectl -n prod patch hpa mail-worker --type=merge -p '{"spec": ` + shortWindow + `}'`)
}

func startKEDA(o operator) {
	o.run("kubectl apply --server-side -f " + autoscalerFile("keda-crds") + "; kubectl wait --for=condition=established crd --all --timeout=2m")
	// KEDA's two servers authenticate each other with one certificate for localhost.
	o.run("admitctl certs init --dir keda tls")
	env := []string{"WATCH_NAMESPACE=", "POD_NAMESPACE=default", "KEDA_CLUSTER_OBJECT_NAMESPACE=default"}
	o.background(autoscalerFile("keda-operator"), `--cert-dir=keda --metrics-service-bind-address=127.0.0.1:9666
		--metrics-bind-address=127.0.0.1:8082 --health-probe-bind-address=127.0.0.1:8081`, env...)
	serveExternalMetrics(o, "keda-metrics-server", "--cert-dir=keda --metrics-service-address=localhost:9666", env...)
	o.run(o.block(autoscalingGuide, "keda.yaml"))
	o.run(`kubectl -n prod patch scaledobject mail-worker --type=merge -p '{"spec": {"pollingInterval": 1, "cooldownPeriod": 4,
		"advanced": {"horizontalPodAutoscalerConfig": ` + shortWindow + `}}}'`)
}
