ADMIT_BIN_DIR ?= ../../../bin

.PHONY: compare
compare: .venv/installed
	ADMITD=$(ADMIT_BIN_DIR)/admitd PYTHONPATH=../../../client/python/src .venv/bin/python compare.py

.venv/installed: requirements.txt
	python3 -m venv --clear .venv
	.venv/bin/pip install --quiet --disable-pip-version-check --no-compile -r $<
	touch $@
