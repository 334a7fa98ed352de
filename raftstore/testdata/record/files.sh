#!/usr/bin/env bash
# Has a release's programs write its data directories, snapshots, backup, tokens file and sidecar's journal, and notes
# the facts that the tests need. freeze.sh runs it.
# shellcheck source=raftstore/testdata/record/lib.sh
. "$(dirname "$0")/lib.sh"
export ADMIT_ADDR=$ip:31000
http=$ip:31001

start_node() {
	admitd --data "$1" --grpc-addr "$ADMIT_ADDR" --http-addr "$http" --http-read-only=false >>node.log 2>&1 &
	node=$!
	await curl -fsS "http://$http/readyz"
}
stop() { kill "$1" && wait "$1"; }
crash() { kill -9 "$1" && ! wait "$1"; }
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
	job rerun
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

# categories_workload TENANT leaves a shared call, a layered override, and jobs that wait for another run of their key.
categories_workload() {
	local tenant=$1 key
	job() { admitctl due schedule kinds --tenant "$tenant" --category export --key "$@"; }
	claim_category() {
		api NextDue "{\"pool\": \"kinds\", \"categories\": [\"$1\"], \"maxItems\": ${2:-1}, \"batch\": true, \"maxWait\": \"10s\"}" |
			jq -er '.claims[0].permit.token'
	}

	admitctl due schedule kinds --tenant "$tenant" --category import --key unpolled
	job retrying && admitctl release "$(claim_category export)" --outcome FAILED
	job dead-cancelled && admitctl release "$(claim_category export)" --outcome DEAD
	admitctl due cancel kinds --tenant "$tenant" --key dead-cancelled
	job once && claim_category export
	job once --rerun=false
	job gains-cadence && claim_category export
	job gains-cadence --cadence slow
	job in-order --lock order --ordered && claim_category export
	job in-order --lock order --ordered --cost 2
	job overlapping && claim_category export
	admitctl due cancel kinds --tenant "$tenant" --key overlapping
	job overlapping
	job advanced --every 6h --in 6h
	admitctl due run kinds --tenant "$tenant" --key advanced
	claim_category export

	for key in "$tenant" "friend-$tenant" "partner-$tenant"; do
		admitctl due schedule kinds --tenant "$key" --category push --key hello
	done
	claim_category push 3
	admitctl tenant set kinds "$tenant" --weight 5
}

# crawl_workload TENANT leaves jobs that wait for a host of all tenants or named their next run, and deletes a tenant.
crawl_workload() {
	local tenant=$1
	job() { admitctl due schedule crawl --tenant "$tenant" --category page --group site --key "$@"; }
	finish() { admitctl release "$(claim crawl "$tenant")" "$@"; }

	job snoozed && finish --outcome SNOOZED --next-run 5h
	job again && finish --next-run 6h
	job recovered && finish --outcome FAILED --failure-code http.503
	admitctl due run crawl --tenant "$tenant" --key recovered && finish
	job overestimated --cost 50 && finish --actual-cost 5
	job first --keys "host=$tenant.example,region=eu" && claim crawl "$tenant"
	job second --keys "host=$tenant.example"
	admitctl due schedule crawl --tenant "guest-$tenant" --category page --key third --keys "host=$tenant.example"
	admitctl due schedule crawl --tenant "deleted-$tenant" --category preview --key gone
	admitctl tenant delete crawl "deleted-$tenant"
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
	admitctl cluster status -o json | jq -e ".feature_level == $level" ||
		{ echo "the programs in $bin do not have feature level $level; build them from the release" >&2 && return 1; }
	admitctl policy apply "$here/policy.yaml"
	workload acme
	categories_workload acme
	crawl_workload acme
	force_snapshot
	sed 's/base: 1h, factor: 2/base: 2h, factor: 3/; s/max_attempts: 3/max_attempts: 4/; /name: retired/d' "$here/policy.yaml" >edited.yaml
	admitctl policy apply edited.yaml
	workload beta
	categories_workload beta
	crawl_workload beta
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
	categories_workload acme
	crawl_workload acme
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
	echo 'prices: {gpt-4o: {input: 2.50, cache_read: 1.25, output: 10}}' >proxy.yaml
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

# The journal has a permit that was recovered after a crash, a released one, one that its worker renews, a claim, and a
# release that is pending because the node is down.
record_journal() {
	local sidecar socket=unix:$work/sidecar.sock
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
	crash "$sidecar"
	start_sidecar
	local_call release "$(local_call acquire jobs --tenant acme)"
	local_call acquire jobs --tenant acme --ttl 30m >pending.txt
	admitctl due schedule jobs --tenant acme --key claimed
	admitctl --addr "$socket" work jobs --ttl 20m -- sleep 20 &
	await grep -q keep_key sidecar/permits.jsonl
	admitctl --addr "$socket" exec jobs --tenant acme --ttl 15s -- sleep 20 &
	await grep -q '"ttl":15000000000.*until_released' sidecar/permits.jsonl
	crash "$node"
	local_call release "$(cat pending.txt)" --outcome FAILED --failure-code smtp.550 --timeout 3s || true
	crash "$sidecar"
	freeze sidecar/permits.jsonl "cmd/admitd/internal/sidecar/testdata/permits-$version.jsonl"
}

# record_facts writes the file that package internal/dev/frozen reads.
record_facts() {
	jq -n --arg version "$version" --arg token "$(head -n 1 token.txt)" --arg permit "$(cat pending.txt)" \
		--arg time "$(date -u +%FT%TZ)" --argjson fence "$(sed -n 's/.*first fence[^0-9]*\([0-9]*\).*/\1/p' restore.txt)" \
		'{version: $version, recorded_at: $time, first_fence: $fence, webhook_token: $token, pending_permit: $permit}' >facts.json
	freeze facts.json "raftstore/testdata/level$level-facts.json"
}

record_node
record_upgraded_node
record_proxy
record_tokens
record_journal
record_facts
