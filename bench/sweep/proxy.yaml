# proxy.go replaces MOCK with the provider's URL.
tenant_header: X-Tenant
routes:
- {path: /generic, target: MOCK, pool: small}
- {path: /openai, target: MOCK, pool: llm, provider: openai, call_prices: {/v1/files: 0}}
- path: /budget
  target: MOCK
  pool: llm-budget
  provider: openai
  prices: {chat: {input: 0.15, output: 0.60, cache_read: 0.075, max_input_tokens: 1000000}}
- path: /routed
  models: [chat]
  pool: llm
  provider: openai
  target_model: renamed
  targets: [{url: MOCK/a}, {url: MOCK/b}, {url: MOCK/c, priority: 1}]
