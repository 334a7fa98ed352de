# Downloads a small model, and converts it for llama.cpp.
.venv/model.gguf: requirements.txt to_gguf.py
	python3 -m venv --clear .venv
	.venv/bin/pip install --quiet -r requirements.txt
	.venv/bin/python to_gguf.py $@.part
	mv $@.part $@
