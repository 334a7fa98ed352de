- name: stream
  path: /v1/messages
  request: '{"model":"m","stream":true,"max_tokens":50,"system":"Be brief","messages":[{"content":"Hello"}],"tools":[{"name":"f"}]}'
  call: {endpoint: messages, model: m, maxtokens: 50, streams: true, stops: true}
  events:
  - '{"type":"message_start","message":{"usage":{"input_tokens":5,"cache_read_input_tokens":900,"cache_creation_input_tokens":70,"cache_creation":{"ephemeral_5m_input_tokens":40,"ephemeral_1h_input_tokens":30},"output_tokens":1}}}'
  - '{"type":"content_block_delta","delta":{"type":"thinking_delta","thinking":"Well"}}'
  - '{"type":"content_block_delta","delta":{"type":"signature_delta","signature":"c2lnbmVk"}}'
  - '{"type":"content_block_delta","delta":{"type":"text_delta","text":"Good day"}}'
  - '{"type":"message_delta","delta":{"stop_reason":"end_turn"},"usage":{"output_tokens":12,"server_tool_use":{"web_search_requests":2}}}'
  text: 12
  usage: {input: 5, read: 900, write: 40, write-long: 30, output: 12, searches: 2}
- name: Vertex AI
  path: /v1/projects/p/locations/global/publishers/anthropic/models/claude-haiku-4-5@20251001:rawPredict
  call: {endpoint: messages, model: claude-haiku-4-5@20251001}
  body: '{"usage":{"input_tokens":5,"output_tokens":3}}'
  usage: {input: 5, output: 3}
- name: a stream on Vertex AI that ends early
  path: /v1/projects/p/locations/global/publishers/anthropic/models/m:streamRawPredict
  call: {endpoint: messages, model: m, streams: true}
  events:
  - '{"type":"message_start","message":{"usage":{"input_tokens":5,"output_tokens":1}}}'
  - '{"type":"content_block_delta","delta":{"type":"text_delta","text":"Good day"}}'
  text: 8
  usage: {input: 5, output: 2}
  estimated: true
- {name: rate limit, events: ['{"type":"error","error":{"type":"rate_limit_error"}}'], error: busy}
- {name: overload, events: ['{"type":"error","error":{"type":"overloaded_error"}}'], error: busy}
- name: spend limit
  status: 429
  body: '{"type":"error","error":{"type":"rate_limit_error","details":{"error_code":"enforced_spend_limit_reached"}}}'
  error: unusable
- {name: no credit, status: 400, body: '{"error":{"message":"Your credit balance is too low to access the Anthropic API."}}', error: unusable}
- {name: a usage limit, status: 400, body: '{"error":{"message":"You have reached your specified workspace API usage limits."}}', error: unusable}
- {name: disabled, status: 400, body: '{"error":{"message":"This organization has been disabled."}}', error: unusable}
- {name: billing, status: 402, body: '{"error":{"type":"billing_error"}}', error: unusable}
- {name: no file, status: 404, body: '{"error":{"message":"File not found: file_1"}}', error: missing}
- {name: thinking has begun, events: ['{"content_block":{"type":"thinking"}}', '{"error":{}}'], begun: true, usage: {input: 1}, estimated: true, error: final}
- {name: an unknown field, status: 400, body: '{"error":{"message":"Model is overloaded: Extra inputs are not permitted"}}', error: final}
- {name: a server error, events: ['{"type":"error","error":{"type":"api_error"}}'], error: server}
- name: the last usage replaces the first
  events:
  - '{"type":"message_start","message":{"usage":{"input_tokens":100,"output_tokens":1}}}'
  - '{"type":"message_delta","usage":{"input_tokens":2,"cache_read_input_tokens":98,"output_tokens":5}}'
  usage: {input: 2, read: 98, output: 5}
- name: all input turns out to be cached
  events:
  - '{"type":"message_start","message":{"usage":{"input_tokens":100,"output_tokens":1}}}'
  - '{"type":"message_delta","usage":{"input_tokens":0,"cache_read_input_tokens":100,"output_tokens":5}}'
  usage: {read: 100, output: 5}
- name: a gateway's zeros replace nothing
  events:
  - '{"type":"message_start","message":{"usage":{"input_tokens":100,"output_tokens":1}}}'
  - '{"type":"message_delta","usage":{"input_tokens":0,"cache_read_input_tokens":0,"output_tokens":5}}'
  usage: {input: 100, output: 5}
- name: code execution
  body: '{"container":{"id":"c"},"usage":{"input_tokens":1,"output_tokens":2}}'
  usage: {input: 1, output: 2}
  unread: container.id
- name: code execution in a stream
  events:
  - '{"delta":{"container":{"id":"c"}},"usage":{"input_tokens":1,"output_tokens":2}}'
  usage: {input: 1, output: 2}
  unread: delta.container.id
