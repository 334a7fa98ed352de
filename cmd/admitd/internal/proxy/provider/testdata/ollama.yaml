- name: chat stream
  path: /api/chat
  request: '{"model":"m:8b","messages":[{"content":"Hello"}],"tools":[{"type":"function"}],"options":{"num_predict":50}}'
  call: {endpoint: chat, model: "m:8b", maxtokens: 50, streams: true, stops: true}
  lines:
  - '{"model":"m:8b","message":{"role":"assistant","content":"","thinking":"Well"},"done":false}'
  - '{"model":"m:8b","message":{"role":"assistant","content":"Good day"},"done":false}'
  - '{"model":"m:8b","message":{"role":"assistant","content":""},"done":true,"prompt_eval_count":26,"eval_count":4}'
  text: 12
  usage: {input: 26, output: 4}
- name: a generation that ends early
  path: /api/generate
  request: '{"model":"m","prompt":"Once","suffix":"End","system":"Tell","options":{"num_predict":-1}}'
  call: {endpoint: chat, model: m, streams: true, stops: true}
  lines: ['{"response":"","thinking":"Well","done":false}', '{"response":" upon it","done":false}']
  text: 12
  usage: {input: 5, output: 3}
  estimated: true
- name: generation without a stream
  path: /api/generate
  request: '{"model":"m","stream":false,"images":["QUJD"]}'
  call: {endpoint: chat, model: m}
  body: '{"response":"Good day","done":true,"context":[1,2,3],"prompt_eval_count":26,"eval_count":9}'
  text: 8
  usage: {input: 26, output: 9}
- name: embeddings
  path: /api/embed
  request: '{"model":"m","input":["Hello"]}'
  call: {endpoint: embeddings, model: m}
  body: '{"embeddings":[[0.5]],"prompt_eval_count":8}'
  usage: {input: 8}
- {name: an error in a stream, lines: ['{"error":"the runner has stopped"}'], error: final}
- {name: a full queue, status: 200, body: '{"error":"server busy, please try again.  maximum pending requests exceeded"}', error: busy}
