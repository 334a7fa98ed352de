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
trap '' TERM
: >run.$$
echo "done $ADMIT_KEY" >>books
