duration: 1m
start: tomorrow
streams:
- {name: a, pool: llm, tenant: x, arrivals: {constant: {rate: 1}}, costs: {inptu: 5}, actual_costs: {input: -1}}
- {name: b, pool: llm, tenant: x, arrivals: {constant: {rate: 1}}, keys: {usr: u, user: {prefix: u}}, observed: {rpm: 1}}
- {name: c, pool: llm, tenant: x, arrivals: {constant: {rate: 1}}, keys: {user: []}, costs: 7}
workers:
- {name: w, pool: llm, kind: acquire, streams: [a, b, c], retry: never}
