#!/usr/bin/env bash
# Has a release's programs write its data directories, snapshots, backup, tokens file and sidecar's journal.
# Run it while VERSION is that of the release.
#
#   raftstore/testdata/record/files.sh LEVEL BIN_DIR
# shellcheck source=raftstore/testdata/record/lib.sh
. "$(dirname "$0")/lib.sh"
version=$(cat "$root/VERSION")
format=raftstore/internal/format/testdata/level$level
export ADMIT_ADDR=$ip:31000
http=$ip:31001

start_node() {
	admitd --data "$1" --grpc-addr "$ADMIT_ADDR" --http-addr "$http" >>node.log 2>&1 &
	node=$!
	await curl -fsS "http://$http/readyz"
}
stop() { kill "$1" && wait "$1"; }
api() { curl -sS --fail-with-body -H 'content-type: application/json' -d "$2" "http://$http/api/admit.v1.AdmissionService/$1"; }

# claim POOL TENANT [JOBS] prints the permit token of the tenant's next job or batch.
claim() {
	api NextDue "{\"pool\": \"$1\", \"tenant\": \"$2\", \"maxItems\": ${3:-1}, \"batch\": true, \"maxWait\": \"10s\"}" |
		jq -er '.claims[0].permit.token'
}

# workload TENANT leaves jobs, permits and tenants in as many states as possible.
workload() {
	local tenant=$1 token key
	job() { admitctl due schedule jobs --tenant "$tenant" --key "$@"; }
	finish() { admitctl release "$(claim jobs "$tenant")" "$@"; }

	job "done" --dedupe && finish
	job retrying && finish --outcome FAILED --failure-code smtp.451
	job crashed && finish --outcome FAILED --failure-code sidecar.worker_gone
	job polled --cadence hot && finish --miss
	job hourly --every 1h && finish
	for key in dead redriven purged rescheduled; do
		job "$key" --max-attempts 1 && finish --outcome FAILED
	done
	admitctl dead redrive jobs --tenant "$tenant" --key redriven && finish
	admitctl dead purge jobs --tenant "$tenant" --key purged
	job rescheduled --in 5h
	job step-1 --lock order --ordered
	job step-2 --lock order --ordered && finish --outcome DEAD
	for key in running moved rerun cancelled; do
		job "$key" --lock "$key" && claim jobs "$tenant"
	done
	job moved --in 3h
	job rerun --rerun
	admitctl due cancel jobs --tenant "$tenant" --key cancelled
	job kept-attempt --group import
	for _ in 1 2 3 4; do
		token=$(claim jobs "$tenant")
		api Release "{\"token\": \"$token\", \"outcome\": \"OUTCOME_NOT_STARTED\", \"keepAttempt\": true}"
	done
	admitctl group pause jobs "$tenant" import

	for key in 1 2 3 4; do
		admitctl due schedule email --tenant "$tenant" --category newsletter --key "june/$key"
	done
	claim email "$tenant" 3
	admitctl due schedule email --tenant "$tenant" --category otp --key login
	for _ in 1 2 3; do
		admitctl release "$(claim email "$tenant")" --outcome THROTTLED
	done

	admitctl tenant update api "$tenant" --plan pro
	admitctl bucket billing-period api quota --tenant "$tenant" --start 2025-03-17T00:00:00Z --top-up 500 --refunded 200
	admitctl release "$(admitctl acquire api --tenant "$tenant" --cost 300)" --actual-cost 250
	admitctl acquire api --tenant "$tenant" --cost 10
	admitctl tenant update api "former-$tenant" --plan pro
	admitctl release "$(admitctl acquire api --tenant "former-$tenant" --cost 150)"
	admitctl tenant update api "former-$tenant" --plan free
	admitctl tenant update jobs "$tenant" --weight 3
	admitctl tenant set email "$tenant" --max-active 7

	for key in customer user; do
		curl -fsS -H 'X-Forwarded-Method: GET' "http://$http/forward-auth/edge/$key=value:ann@$tenant.example"
	done
}

# A node takes a snapshot after 64 MiB of log. The same jobs over and over compress well.
force_snapshot() {
	local name
	name=$(printf '%0128d' 0)
	seq -f "{\"tenant\": \"$name\", \"route\": \"$name\", \"group\": \"$name\", \"key\": \"%0128g\", \"due_at\": \"2200-01-01T00:00:00Z\"}" 1000 >filler.jsonl
	until grep -q 'took a snapshot' node.log; do
		admitctl due schedule filler -f - <filler.jsonl
	done
	admitctl due cancel filler --all --tenant "$name"
}

record_node() {
	start_node node
	admitctl policy apply "$here/policy.yaml"
	workload acme
	force_snapshot
	sed 's/base: 1h, factor: 2/base: 2h, factor: 3/; s/max_attempts: 3/max_attempts: 4/' "$here/policy.yaml" >edited.yaml
	admitctl policy apply edited.yaml
	workload beta
	admitctl cluster backup backup.bin
	stop "$node"
	freeze_dir node datadir
	freeze node/snapshots/*/state.bin "$format/node-snapshot.bin"
	freeze backup.bin "$format/level$level-backup.bin"
	admitd restore --data restored backup.bin 2>&1 | tee restore.txt
	freeze restored/snapshots/*/state.bin "$format/restored-snapshot.bin"
}

record_upgraded_node() {
	mkdir upgraded
	tar -xf "$root/raftstore/testdata/level$((level - 1))-proxy-datadir.tar.zst" -C upgraded
	start_node upgraded
	admitctl cluster upgrade
	admitctl policy apply --force "$here/policy.yaml"
	workload acme
	stop "$node"
	freeze_dir upgraded upgraded-datadir
}

record_proxy() {
	python3 - "$ip" >provider.log 2>&1 <<-'END' &
		import http.server, sys
		class Provider(http.server.BaseHTTPRequestHandler):
		    def do_POST(self) -> None:
		        self.send_response(500 if b"fail" in self.rfile.read(int(self.headers["Content-Length"])) else 200)
		        self.send_header("Content-Type", "application/json")
		        self.end_headers()
		        self.wfile.write(b'{"usage": {"prompt_tokens": 1000, "completion_tokens": 200}}')
		http.server.HTTPServer((sys.argv[1], 31002), Provider).serve_forever()
	END
	await curl -sS "http://$ip:31002"
	admitctl policy init openai --pool llm --rpm 10 --tpm 200000 --budget 50 >llm.yaml
	echo 'prices: {gpt-4o: {input: 2.50, output: 10}}' >proxy.yaml
	admitd proxy --config proxy.yaml --data proxy --target "http://$ip:31002" --provider openai --pool llm --policy-file llm.yaml \
		--tenant-header X-Tenant --listen "$ip:31003" --grpc-addr "$ADMIT_ADDR" --http-addr "$http" >proxy.log 2>&1 &
	local proxy=$! call
	await grep -q 'is ready' proxy.log
	for call in acme:hello acme:fail beta:hello; do
		curl -sS -H "X-Tenant: ${call%:*}" -H 'content-type: application/json' "http://$ip:31003/v1/chat/completions" \
			-d "{\"model\": \"gpt-4o\", \"max_tokens\": 500, \"messages\": [{\"role\": \"user\", \"content\": \"${call#*:}\"}]}"
	done
	stop "$proxy"
	freeze_dir proxy proxy-datadir
}

record_tokens() {
	new() { admitctl token new --file tokens "$@"; }
	new no-role --role admin
	new ops --role admin
	new mailer --role worker --pool email --tenant acme --tenant ann@example.com --category otp --pool-feedback --expires 2999-01-01T00:00:00Z
	new gateway --role dispatcher --pool edge
	new webhook --role billing --pool api --pool jobs >token.txt
	new prometheus --role metrics
	new 'Jo Doe' --certificate --role reader --tenant acme
	new no-role-cert --certificate --role admin
	sed -i '/^no-role/s/ role=admin//' tokens
	new '*' --certificate --role metrics
	admitctl token revoke --file tokens laptop --certificate
	freeze tokens "internal/auth/tokens/testdata/tokens-$version.txt"
}

# The journal has a permit that was recovered after a crash, a released one, one that its worker renews, and a release
# that is pending because the node is down.
record_journal() {
	local sidecar pending socket=unix:$work/sidecar.sock
	local_call() { admitctl --addr "$socket" "$@"; }
	start_sidecar() {
		admitd sidecar --listen "$socket" --http-addr '' --upstream "$ADMIT_ADDR" --state-dir sidecar --grace 10m >>sidecar.log 2>&1 &
		sidecar=$!
		await local_call acquire jobs --tenant acme --dry-run
	}
	start_node upstream
	admitctl policy apply "$here/policy.yaml"
	start_sidecar
	admitctl --addr "$socket" exec jobs --tenant acme --ttl 1h --lock recovered -- sleep 30 &
	await grep -q token sidecar/permits.jsonl
	kill -9 "$sidecar"
	start_sidecar
	local_call release "$(local_call acquire jobs --tenant acme)"
	pending=$(local_call acquire jobs --tenant acme --ttl 30m)
	admitctl --addr "$socket" exec jobs --tenant acme --ttl 15s -- sleep 20 &
	await grep -q until_released sidecar/permits.jsonl
	kill -9 "$node"
	local_call release "$pending" --outcome FAILED --failure-code smtp.550 --timeout 3s || true
	kill -9 "$sidecar"
	freeze sidecar/permits.jsonl "cmd/admitd/internal/sidecar/testdata/permits-$version.jsonl"
}

record_node
record_upgraded_node
record_proxy
record_tokens
record_journal
printf '\nValues for the tests:\n'
echo "time:             $(date -u +%FT%TZ)"
echo "token of webhook: $(head -n 1 token.txt)"
grep 'first fence' restore.txt
