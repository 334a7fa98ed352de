//go:build linux

package kubernetes

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/admitd/admit/e2e/harness"
)

const (
	autoscalingGuide = "docs/guides/autoscaling.md"
	mailPolicy       = "pools: [{name: mail, tenants: {overrides: [{id: acme, max_active: 10}]}}]"
	// The 10 jobs that mailPolicy allows need 3 of the example's pods.
	allowedJobs, neededPods = 10, 3
	// outage is several times what a scale-down takes with the shortened waits.
	outage = 20 * time.Second
)

// sendMail is a job that runs until the test removes its file, which is named WORKER.KEY.
const sendMail = `#!/bin/sh
cd %s; file=running/$PPID.$ADMIT_KEY
touch $file
while [ -e $file ]; do sleep 1; done
echo $ADMIT_KEY >> finished
`

func TestAutoscalingGuideShowsTheExamples(t *testing.T) {
	page, err := os.ReadFile(filepath.Join(harness.Root(t), autoscalingGuide))
	must(t, err)
	for _, name := range []string{"worker.yaml", "keda.yaml", "adapter.yaml", "hpa.yaml"} {
		text, err := os.ReadFile(filepath.Join(harness.Root(t), "examples/autoscaling", name))
		must(t, err)
		if !strings.Contains(string(page), "# "+name+"\n"+string(text)+"```") {
			t.Errorf("%s does not show examples/autoscaling/%s as it is", autoscalingGuide, name)
		}
	}
}

// TestAutoscalers follows the autoscaling guide on the chart, once with each autoscaler.
func TestAutoscalers(t *testing.T) {
	requireNamespaces(t, autoscalersEnv, "autoscale")
	dir, admitctl := harness.Folder(t), harness.Binary(t, "admitctl")
	bin, image := filepath.Dir(admitctl), filepath.Join(dir, "image")
	startNetwork(t, dir)
	startControlPlane(t, dir, map[string]string{
		"kube-apiserver": "--feature-gates=HPAScaleToZero=true",
		"kube-controller-manager": `--feature-gates=HPAScaleToZero=true --controllers=deployment,replicaset,horizontalpodautoscaling
			--horizontal-pod-autoscaler-sync-period=2s`,
	})
	k := startKubelet(t, dir, map[string]string{"registry.example.com/admit:1": bin, "registry.example.com/mail-worker:1": image})
	o := newOperator(t, filepath.Join(dir, "operator"), filepath.Join(dir, "kubeconfig"), bin)
	must(t, writeFile(filepath.Join(image, "send-mail"), fmt.Appendf(nil, sendMail, o.dir)))
	must(t, writeFile(filepath.Join(o.dir, "policy.yaml"), []byte(mailPolicy)))
	o.run(fmt.Sprintf("chmod +x %[1]s/send-mail; ln -s %[2]s %[1]s/admitctl; cp %[3]s/examples/autoscaling/* .", image, admitctl, harness.Root(t)))
	o.run("admitctl token new worker --file tokens --role dispatcher > worker.token; admitctl token new prometheus --file tokens --role metrics > metrics.token")
	o.run(o.guide("admitctl certs init"))
	o.run(o.guide("helm upgrade --install"))
	o.run(`seq -f '{"tenant": "acme", "key": "%g"}' 500 > jobs.jsonl; admitctl tenant pause mail acme; admitctl due schedule mail -f jobs.jsonl`)
	nodes := []*podWorker{k.worker("admit-0"), k.worker("admit-1"), k.worker("admit-2")}
	configurePrometheus(o, nodes)

	o.step("HPA", func(o operator) { autoscale(o, nodes, startHPA, "hpa.yaml") })
	o.step("KEDA", func(o operator) { autoscale(o, nodes, startKEDA, "keda.yaml") })
}

// autoscale begins and ends with a long queue whose tenant is paused.
func autoscale(o operator, nodes []*podWorker, start func(operator), manifest string) {
	running := filepath.Join(o.dir, "running")
	o.t.Cleanup(func() { os.RemoveAll(running) }) // or a failure would wait for the pods' grace period
	o.run("mkdir running; : > finished")
	prometheus := startPrometheus(o)
	o.run(o.block(autoscalingGuide, "worker.yaml"))
	start(o)
	awaitReplicas(o, 0)

	o.t.Log("the limits set the number of workers, not the queue")
	o.run("admitctl tenant resume mail acme")
	awaitReplicas(o, neededPods)
	scaleDownBusyPods(o, running)

	o.t.Log("back from zero")
	o.run("admitctl tenant resume mail acme")
	awaitReplicas(o, neededPods)
	awaitJobs(o, running)

	o.t.Log("Prometheus is down")
	prometheus.Kill()
	keepsReplicas(o, neededPods)
	startPrometheus(o)

	o.t.Log("admit is down")
	whileFrozen(o, nodes, func() {
		awaitQuery(o, "absent(admit_jobs_runnable)")
		keepsReplicas(o, neededPods)
	})
	o.awaitVoters(len(nodes))

	o.t.Log("a node that is cut off keeps its old value")
	const busy = "admit_jobs_runnable > 0"
	awaitQuery(o, fmt.Sprintf("count(%s) == %d", busy, len(nodes)))
	routeToPeers(o, nodes, "add")
	o.run("kubectl -n prod wait --for=condition=ready=false pod/admit-0 --timeout=4m")
	o.run("until admitctl tenant pause mail acme; do sleep 1; done; rm -r running")
	awaitReplicas(o, 0)
	awaitQuery(o, busy)
	routeToPeers(o, nodes, "del")
	o.awaitVoters(len(nodes))
	o.run("kubectl -n prod delete -f " + manifest + " -f worker.yaml; kubectl -n prod delete secret mail-worker")
}

// scaleDownBusyPods leaves one job running in each pod, so that two pods are removed in the middle of a job. It ends at zero.
func scaleDownBusyPods(o operator, running string) {
	o.t.Log("pods that are scaled down finish their jobs")
	jobs := awaitJobs(o, running)
	o.run("admitctl tenant pause mail acme")
	busy := map[string]bool{}
	for _, job := range jobs {
		worker, _, _ := strings.Cut(job.Name(), ".")
		if busy[worker] {
			must(o.t, os.Remove(filepath.Join(running, job.Name())))
		}
		busy[worker] = true
	}
	awaitReplicas(o, 1)
	time.Sleep(5 * time.Second) // the jobs run on after SIGTERM
	pods := workerPods(o)
	if staying := slices.DeleteFunc(slices.Clone(pods), func(p pod) bool { return p.Metadata.DeletionTimestamp != "" }); len(pods) != neededPods || len(staying) != 1 {
		o.t.Fatalf("%d pods, of which %d stay; want %d and 1", len(pods), len(staying), neededPods)
	}
	o.run("rm running/*")
	awaitReplicas(o, 0)
	harness.WaitFor(o.t, patience, "the pods to end", func() bool { return len(workerPods(o)) == 0 })
	if finished := strings.Fields(o.run("cat finished")); len(finished) != allowedJobs {
		o.t.Fatalf("the jobs %v finished, want %d", finished, allowedJobs)
	}
}

func awaitJobs(o operator, running string) (jobs []os.DirEntry) {
	o.t.Helper()
	harness.WaitFor(o.t, patience, "the allowed jobs to run", func() bool {
		jobs, _ = os.ReadDir(running)
		return len(jobs) >= allowedJobs
	})
	return jobs
}

func workerPods(o operator) []pod {
	pods, err := list[pod](inNamespace + "/pods?labelSelector=app%3Dmail-worker")
	must(o.t, err)
	return pods
}

// replicas returns what the autoscaler has set, which must never be more than the limits can use.
func replicas(o operator) int {
	o.t.Helper()
	var deployment struct{ Spec struct{ Replicas int } }
	must(o.t, api(http.MethodGet, "/apis/apps/v1/namespaces/prod/deployments/mail-worker", nil, &deployment))
	if deployment.Spec.Replicas > neededPods {
		o.t.Fatalf("%d replicas, but the limits can use only %d", deployment.Spec.Replicas, neededPods)
	}
	return deployment.Spec.Replicas
}

func awaitReplicas(o operator, want int) {
	o.t.Helper()
	const gaugeLag = time.Minute // for which it stays at 1 after the last claim
	if !harness.Eventually(patience+gaugeLag, func() bool { return replicas(o) == want }) {
		o.t.Fatalf("%d replicas, want %d:\n%s", replicas(o), want, o.run("kubectl -n prod describe hpa"))
	}
	o.t.Logf("%s %d replicas", time.Now().Format(time.TimeOnly), want)
}

func keepsReplicas(o operator, want int) {
	o.t.Helper()
	if harness.Eventually(outage, func() bool { return replicas(o) != want }) {
		o.t.Fatalf("the replicas went from %d to %d without data", want, replicas(o))
	}
}

func whileFrozen(o operator, nodes []*podWorker, f func()) {
	signal := func(s syscall.Signal) {
		for _, n := range nodes {
			must(o.t, syscall.Kill(int(n.pid.Load()), s))
		}
	}
	defer signal(syscall.SIGCONT)
	signal(syscall.SIGSTOP)
	f()
}

// routeToPeers adds or deletes the routes that cut the first node off from the others. Prometheus still reaches it.
func routeToPeers(o operator, nodes []*podWorker, verb string) {
	for _, peer := range nodes[1:] {
		must(o.t, system("nsenter --target %d --net ip route %s blackhole %s", nodes[0].sandbox, verb, peer.ip))
	}
}
