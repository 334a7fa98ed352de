//go:build linux

package kubernetes

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/admitd/admit/e2e/harness"
)

// policy has a pool for the load, a budget that shows which state a cluster has, and a number to edit.
func policy(spare int) []byte {
	return fmt.Appendf(nil, `pools:
- {name: work, max_active: %d}
- {name: trial, buckets: [{name: credit, scope: TENANT, capacity: 20, one_shot: true}]}
- {name: spare, max_active: %d}
`, maxActive, spare)
}

const (
	upgrade  = "helm upgrade admit deploy/helm/admit -n prod --reuse-values --timeout 7m "
	rollback = "helm rollback admit -n prod --wait --timeout 7m "
)

func TestChart(t *testing.T) {
	requireNamespaces(t, releaseEnv, "k8s")
	dir, bin := harness.Folder(t), filepath.Dir(harness.Binary(t, "admitctl"))
	startNetwork(t, dir)
	startControlPlane(t, dir, nil)
	k := startKubelet(t, dir, map[string]string{
		"registry.example.com/admit:1":       bin,
		"registry.example.com/admit:release": filepath.Join(os.Getenv(releaseEnv), "bin"),
		"busybox:1.37":                       "/bin",
	})
	o := newOperator(t, filepath.Join(dir, "operator"), filepath.Join(dir, "kubeconfig"), bin)

	o.step("install", install)
	o.step("rollout", func(o operator) { o.underLoad(func() { rollOut(o) }) })
	o.step("one pod down", func(o operator) { o.underLoad(func() { changeWithAPodDown(o, k) }) })
	o.step("policy", applyThePolicyEveryTime)
	o.step("forced policy", forceOnlyByHand)
	o.step("failed rollout", func(o operator) { o.underLoad(func() { repairAFailedRollout(o) }) })
	o.step("three five three", func(o operator) { o.underLoad(func() { scale(o) }) })
	o.step("restore", func(o operator) {
		o.step("upload", restoreUpload)
		o.step("by name from a pod", restoreByName)
		o.step("newest from a claim", restoreNewest)
	})
	o.step("recover", recoverFromOnePod)
	o.step("upgrade from the release", upgradeFromRelease)
}

func install(o operator) {
	must(o.t, writeFile(filepath.Join(o.dir, "policy.yaml"), policy(10)))
	o.run(o.guide("admitctl certs init"))
	o.run("kubectl label namespace prod pod-security.kubernetes.io/enforce=restricted")

	o.t.Log("tools that render the chart themselves run its upgrade hook before the first installation")
	o.run(`helm template admit deploy/helm/admit -n prod -s templates/quorum-job.yaml \
		--set image.repository=registry.example.com/admit --set-string image.tag=1 | kubectl -n prod create -f -
		kubectl -n prod wait --for=condition=complete job/admit-quorum --timeout=2m; kubectl -n prod delete job admit-quorum admit-rollback`)

	o.t.Log("an installation that never started can be corrected")
	command := strings.TrimSpace(o.guide("helm upgrade --install"))
	o.fails(command+" --set-string image.tag=typo --timeout 10s", "Error")
	// kubectl 1.34 can wait forever for the deletion of several pods that their StatefulSet recreates.
	o.run(command + " & sleep 5; kubectl -n prod delete pod --wait=false -l app.kubernetes.io/component=node; wait $!")
	o.awaitVoters(3)
}

func rollOut(o operator) {
	o.refused(upgrade+"--set config.log_levl=debug", "log_levl")
	o.refused(upgrade+"--set config.drain_delay=1m", "terminationGracePeriodSeconds")
	before := strings.Fields(o.nodePods())
	o.run(upgrade + "--wait --set config.log_level=debug,config.backup_interval=10s")
	o.awaitVoters(3)
	for i, after := 1, o.nodePods(); i < len(before); i += 3 {
		if strings.Contains(after, before[i]) {
			o.t.Errorf("%s was not restarted", before[i-1])
		}
	}
}

func changeWithAPodDown(o operator, k *kubelet) {
	k.hold("admit-0", true)
	o.run("kubectl -n prod delete pod admit-0; kubectl -n prod wait --for=create pod/admit-0")
	o.refused(upgrade+"--wait --set config.log_level=info", "would lose the quorum")
	o.refused(upgrade+"--rollback-on-failure --timeout 10s --set config.log_level=info", "would lose the quorum")
	o.refused(rollback+"2", "admit-0.admit-peers.prod.svc.cluster.local:7421) is down")
	o.run(o.guide("pending-rollback"))
	o.refused(upgrade+"--wait --set replicas=5", "would lose the quorum")
	if logs := o.run("kubectl -n prod logs job/admit-quorum"); !strings.Contains(logs, "would lose the quorum") {
		o.t.Errorf("the Job's log lacks the reason: %s", logs)
	}

	o.t.Log("a change of policy restarts nothing, so it is allowed")
	before := o.nodePods()
	must(o.t, writeFile(filepath.Join(o.dir, "policy.yaml"), policy(30)))
	o.run(upgrade + "--set-file policy.content=policy.yaml; admitctl policy get | grep 'max_active: 30'")
	if o.nodePods() != before {
		o.t.Error("a change of policy touched the pods")
	}
	k.hold("admit-0", false)
	o.awaitVoters(3)
}

func applyThePolicyEveryTime(o operator) {
	must(o.t, writeFile(filepath.Join(o.dir, "by-hand.yaml"), policy(31)))
	o.run("admitctl policy apply by-hand.yaml")
	o.run(upgrade + "; admitctl policy get | grep 'max_active: 30'")

	o.t.Log("a change whose Job did not succeed is tried again")
	must(o.t, writeFile(filepath.Join(o.dir, "invalid.yaml"), policy(-1)))
	for range 2 {
		o.fails(upgrade+"--set-file policy.content=invalid.yaml --timeout 10s", "post-upgrade")
	}
	o.run(upgrade + "--set-file policy.content=policy.yaml; admitctl policy get | grep 'max_active: 30'")
}

func forceOnlyByHand(o operator) {
	const take = "admitctl exec quota --tenant acme --wait 0s -- true"
	without := o.revision()
	quota := append(policy(30), "- {name: quota, buckets: [{name: once, scope: TENANT, capacity: 1, one_shot: true}]}\n"...)
	must(o.t, writeFile(filepath.Join(o.dir, "quota.yaml"), quota))
	o.run(upgrade + "--set-file policy.content=quota.yaml; " + take)

	o.t.Log("a rollback does not erase a spent quota")
	o.fails(rollback+without, "admit-policy")
	o.run("kubectl -n prod logs job/admit-policy | grep -e --force")
	o.fails(upgrade, "another operation")
	o.run(o.guide("pending-rollback"))
	o.run(upgrade)
	o.fails(take, "EXHAUSTED by once")

	o.refused(upgrade+"--set-file policy.content=policy.yaml --set policy.force=true", "once by hand")
	o.run(o.guide("policy.yaml --force"))
	o.run(rollback + without)
}

func repairAFailedRollout(o operator) {
	good := o.revision()
	o.refused(upgrade+"--set-string image.tag=typo --timeout 10s", "pre-upgrade")
	o.fails(upgrade+"--wait --set config.log_level=nonsense --timeout 30s", "Error")
	o.run("kubectl -n prod logs admit-2 | grep nonsense")
	o.run(rollback + good)
	o.awaitVoters(3)
}

func scale(o operator) {
	three := o.revision()
	o.run(upgrade + "--wait --set replicas=5")
	o.awaitVoters(5)
	o.refused(rollback+three, "Remove them first")
	o.run(o.guide("pending-rollback"))
	out := o.refused(upgrade+"--wait --set replicas=3", "Remove them first")
	removals := regexp.MustCompile(`admitctl cluster remove \S+`).FindAllString(out, -1)
	if len(removals) != 2 {
		o.t.Fatalf("want two commands, got %q", removals)
	}
	o.run(strings.Join(removals, "\n"))
	o.run(rollback + three)
	o.run(o.guide("data-admit-3"))
	o.awaitVoters(3)
}

func upgradeFromRelease(o operator) {
	// Helm's own --wait can fail at once with "still exists" while the pods drain.
	o.run(`helm uninstall admit -n prod
		kubectl -n prod wait --for=delete pod -l app.kubernetes.io/component=node --timeout=2m; kubectl -n prod delete pvc --all`)
	o.run("helm install admit " + os.Getenv(releaseEnv) + `/deploy/helm/admit -n prod --wait \
		--set image.repository=registry.example.com/admit,image.tag=release --set-file policy.content=policy.yaml`)
	o.awaitVoters(3)
	o.underLoad(func() {
		o.run(upgrade + "--wait --set-string image.tag=1 --set holdFeatureLevel=true")
		o.run(upgrade + "--wait --set image.tag=release")
		o.run(upgrade + "--wait --set image.tag=release --set-string quorumCheck.imageTag=1")
		o.awaitVoters(3)
	})
}
