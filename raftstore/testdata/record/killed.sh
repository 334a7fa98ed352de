#!/usr/bin/env bash
# Kills three nodes of a release under load, one of them lagging, and archives their data directories together with
# acknowledged.txt, which has the key of every job whose Schedule succeeded. freeze.sh runs it.
# shellcheck source=raftstore/testdata/record/lib.sh
. "$(dirname "$0")/lib.sh"
export ADMIT_ADDR=$ip:31011,$ip:31012
mkdir cluster
touch cluster/acknowledged.txt

admitctl certs init --dir certs n1 n2 n3
for i in 1 2 3; do
	admitd --data "cluster/n$i" --grpc-addr "$ip:3101$i" --http-addr "$ip:3102$i" --peer-addr "$ip:3103$i" \
		--peer-ca certs/ca.crt --peer-cert "certs/n$i.crt" --peer-key "certs/n$i.key" \
		--bootstrap-expect 3 --join "$ip:31031,$ip:31032,$ip:31033" >"n$i.log" 2>&1 &
	nodes[i]=$!
done
for i in 1 2 3; do
	await curl -fsS "http://$ip:3102$i/readyz"
done
echo 'pools: [{name: jobs, tenants: {defaults: {max_active: 10}}, retry: {max_attempts: 100, base: 1h}}]' >policy.yaml
await admitctl policy apply policy.yaml

produce() {
	for ((round = 0; ; round++)); do
		seq -f "$1-$round-%g" 5 >"$1.keys"
		if sed "s/.*/{\"tenant\": \"$1\", \"key\": \"&\"}/" "$1.keys" | admitctl due schedule jobs -f - >>load.log 2>&1; then
			cat "$1.keys" >>cluster/acknowledged.txt
		fi
	done
}
acknowledged() { [ "$(wc -l <cluster/acknowledged.txt)" -ge "$1" ]; }

# The worker fails every job, so that the log has claims and releases, and yet no job is gone.
admitctl work jobs --concurrency 4 -- false >>load.log 2>&1 &
for tenant in acme beta gamma; do
	produce "$tenant" &
done
await acknowledged 200
kill -STOP "${nodes[3]}"
await acknowledged 500
kill -9 "${nodes[@]}"
sleep 1 # for the producers to note the last responses
freeze_dir cluster killed-cluster
