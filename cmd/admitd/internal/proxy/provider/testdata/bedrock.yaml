- name: converse
  path: /model/arn:aws:bedrock:us-east-1:1:inference-profile/us.amazon.nova-pro-v1:0/converse
  request: '{"messages":[{"content":[{"text":"Hello"}]}],"system":[{"text":"Be brief"}],"toolConfig":{"tools":[]},"inferenceConfig":{"maxTokens":50}}'
  call: {endpoint: converse, model: "arn:aws:bedrock:us-east-1:1:inference-profile/us.amazon.nova-pro-v1:0", maxtokens: 50}
  body: |
    {"output":{"message":{"content":[{"text":"Good day"}]}},"serviceTier":{"type":"priority"},
    "usage":{"inputTokens":5,"outputTokens":3,"totalTokens":979,"cacheReadInputTokens":900,"cacheWriteInputTokens":70,
    "cacheDetails":[{"ttl":"1h","inputTokens":30},{"ttl":"5m","inputTokens":40}]}}
  tier: priority
  usage: {input: 5, read: 900, write: 40, write-long: 30, output: 4}
- name: stream
  path: /model/m/converse-stream
  call: {endpoint: converse, model: m, streams: true}
  frames:
  - [messageStart, '{"role":"assistant","p":"abc"}']
  - [contentBlockDelta, '{"contentBlockIndex":0,"delta":{"reasoningContent":{"text":"Well"}}}']
  - [contentBlockDelta, '{"contentBlockIndex":0,"delta":{"reasoningContent":{"redactedContent":"c2VjcmV0"}}}']
  - [contentBlockDelta, '{"contentBlockIndex":1,"delta":{"text":"Good day"},"p":"abcdef"}']
  - [contentBlockStop, '']
  - [metadata, '{"usage":{"inputTokens":5,"outputTokens":9},"metrics":{"latencyMs":80}}']
  text: 12
  usage: {input: 5, output: 9}
- {name: throttled, frames: [[throttlingException, '{"message":"Slow down"}']], error: busy}
- {name: unavailable, frames: [[serviceUnavailableException, '{"message":"Later"}']], error: busy}
- {name: invalid, frames: [[validationException, '{"message":"No"}']], error: final}
- {name: a server error, frames: [[internalServerException, '{"message":"Retry"}']], error: server}
- name: invoke
  body: '{"usage":{"inputTokens":1,"outputTokens":2,"cacheReadInputTokenCount":3,"cacheWriteInputTokenCount":4}}'
  usage: {input: 1, output: 2, read: 3, write: 4}
  path: /model/m/invoke
  request: '{"messages":[],"max_tokens":50}'
  call: {endpoint: invoke, model: m, maxtokens: 50}
- name: a stream of Anthropic's events
  chunks:
  - '{"type":"message_start","message":{"usage":{"input_tokens":100,"output_tokens":1}}}'
  - '{"delta":{"text":"Good day"}}'
  - '{"usage":{"output_tokens":5}}'
  usage: {input: 100, output: 5}
  text: 8
  path: /model/m/invoke-with-response-stream
  request: '{"messages":[],"max_tokens":50}'
  call: {endpoint: invoke, model: m, maxtokens: 50, streams: true}
- name: a stream in any other format
  chunks:
  - '{"generation":"Hi","amazon-bedrock-invocationMetrics":{"inputTokenCount":1,"outputTokenCount":2,"cacheReadInputTokenCount":3,"cacheWriteInputTokenCount":4}}'
  usage: {input: 1, output: 2, read: 3, write: 4}
  path: /model/m/invoke-with-response-stream
  call: {endpoint: invoke, model: m}
- name: a guardrail
  body: '{"amazon-bedrock-guardrailAction":"NONE","usage":{"inputTokens":1,"outputTokens":2}}'
  usage: {input: 1, output: 2}
  unread: amazon-bedrock-guardrailAction
