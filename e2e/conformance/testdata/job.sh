#!/bin/sh
# The command of admitctl work. Usage: job.sh DIRECTORY. See ../README.md.
cd "$1" || exit

# A run that is killed cannot record its end, so the next one does that.
for run in run.*; do
	if ! kill -0 "${run#run.}" && read -r key <"$run" && [ "$key" ]; then
		echo "stop $key" >>books
		: >"$run"
	fi
done 2>/dev/null

case $ADMIT_KEY in
*.finishes) trap : TERM ;;
*.throws) trap 'exit 1' TERM ;;
esac
echo "$ADMIT_KEY" >run.$$
echo "start $ADMIT_KEY" >>books
until [ -e "$ADMIT_KEY" ]; do sleep 1; done 2>/dev/null

# A SIGTERM can still arrive after the last line below, and the job must then run again. A witness in this process
# group outlives the script to record that. The substitution returns once the witness has set its trap.
: "$(
	(
		trap 'echo "signalled $ADMIT_KEY" >>books; exit' TERM
		exec >/dev/null 2>&1
		while kill -0 $$; do sleep 1; done
		sleep 2
	) &
)"
trap '' TERM
: >run.$$
echo "done $ADMIT_KEY" >>books
