// What the session tests share.
import { Client } from '@admitd/client';
import { until } from './servers.mjs';

export const tenant = 'acme';
export const times = (count, call) => Promise.all(Array.from({ length: count }, (_, i) => call(i)));
export const sessionCalls = (node, ...labels) => node.metric('admit_session_calls_total', ...labels);
export const streams = (node) => node.metric('grpc_server_started_total', 'grpc_method="Session"');
export const burst = (client, count = 8) => times(count, () => client.permit('open', { tenant }, () => {}));

export function connect(t, address, options) {
  const client = new Client(address, options);
  t.after(() => client.close());
  return client;
}

/** Makes concurrent calls until the node has served some on a session. */
export async function useSession(client, node) {
  const before = await sessionCalls(node);
  await until(async () => (await burst(client)) && (await sessionCalls(node)) > before);
  return client;
}

/** Starts a call while another is in flight. */
export function concurrently(client, call) {
  client.take('open', { tenant }).catch(() => {});
  return call();
}
