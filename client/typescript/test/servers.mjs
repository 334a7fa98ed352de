// Starts real servers on loopback, and kills them when the test process exits.
import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';

const bin = process.env.ADMIT_BIN_DIR;
assert(bin, 'run `make test`, or set ADMIT_BIN_DIR to the directory of admitd and admitctl');
const { ADMIT_SHORT, ADMIT_NIGHTLY } = process.env;
/** The `skip` option of a test that takes seconds. */
export const slow = (reason) => Boolean(ADMIT_SHORT) && `slow: ${reason}`;
/** The `skip` option of a test that needs an idle machine or minutes of CPU. */
export const nightly = (reason) => !ADMIT_NIGHTLY && `nightly: ${reason} (ADMIT_NIGHTLY=1 runs it)`;
for (const name in process.env) if (name.startsWith('ADMIT_')) delete process.env[name];
process.env.ADMITD = join(bin, 'admitd');

export const dir = mkdtempSync(join(tmpdir(), 'admit-'));
const children = [];
process.on('exit', () => {
  children.forEach((child) => child.kill('SIGKILL'));
  rmSync(dir, { recursive: true, force: true, maxRetries: 5 });
});
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(1));
setTimeout(() => {
  console.error('the tests timed out, or something kept the process alive');
  process.exit(1);
}, 900_000).unref();

export function start(command, args, options) {
  const child = spawn(command, args, { cwd: dir, stdio: 'ignore', ...options });
  child.unref();
  children.push(child);
  return child;
}

export const run = async (command, args, options) => (await promisify(execFile)(command, args, { cwd: dir, ...options })).stdout;
export const admitctl = (...args) => run(join(bin, 'admitctl'), args);

/** Waits until the condition is truthy and does not throw. */
export async function until(condition) {
  for (const deadline = Date.now() + 60_000; ; await sleep(50)) {
    try {
      return assert(await condition(), `timed out waiting for ${condition}`);
    } catch (error) {
      if (Date.now() > deadline) throw error;
    }
  }
}

// Below the ephemeral range, whose ports a connection may take before a program has bound them.
const [FIRST_PORT, PORTS] = [15_000, 5000];
let portTurn = Math.floor(Math.random() * PORTS);

/** Holds the UDP port of the same number, so that no other test process picks a port before its program listens. */
export async function freePort() {
  for (let tries = 0; tries < PORTS; tries++) {
    const port = FIRST_PORT + (portTurn++ % PORTS);
    const marker = createSocket('udp4').bind(port, '127.0.0.1').unref();
    if (!(await once(marker, 'listening').catch(() => false))) continue;
    const server = createServer().listen(port, '127.0.0.1');
    if (!(await once(server, 'listening').catch(() => false))) continue;
    await once(server.close(), 'close');
    return port;
  }
  assert.fail('no port is free');
}

/** Starts a node with these pools, or with the sample policy. */
export async function startNode(pools, { flags = [], ctlFlags = [], firstPool = pools?.[0].name ?? 'email', stderr = 'inherit' } = {}) {
  const home = mkdtempSync(join(dir, 'node-'));
  const [address, http] = [`127.0.0.1:${await freePort()}`, `127.0.0.1:${await freePort()}`];
  const args = ['--data', join(home, 'data'), '--grpc-addr', address, '--http-addr', http, '--log-level', 'error', ...flags];
  if (pools) {
    writeFileSync(join(home, 'policy.yaml'), JSON.stringify({ pools }));
    args.push('--policy-file', join(home, 'policy.yaml'));
    if (!flags.includes('--peer-addr')) args.push('--test-mode'); // so that a single node accepts another policy too
  }
  const child = start(join(bin, 'admitd'), args, { stdio: ['ignore', 'ignore', stderr] });
  const ctl = async (...command) => JSON.parse(await admitctl('--addr', address, '-o', 'json', ...ctlFlags, ...command));
  await until(() => child.exitCode !== null || ctl('health', firstPool));
  assert.equal(child.exitCode, null, 'admitd exited');
  const failureCodes = async (pool) =>
    Object.fromEntries(((await ctl('dead', 'list', pool)).entries ?? []).map(({ key, history }) => [key, history.at(-1).failure_code ?? '']));
  const entries = async (pool) => (await ctl('due', 'list', pool)).entries ?? [];
  return { address, http, child, ctl, failureCodes, entries, metric: (name, ...labels) => metric(http, name, labels) };
}

/** Suspends a node. SIGSTOP is asynchronous, so this waits until no thread can still serve a call. */
export async function freeze({ child }) {
  child.kill('SIGSTOP');
  const threads = `/proc/${child.pid}/task`;
  const stopped = (id) => readFileSync(`${threads}/${id}/stat`, 'utf8').includes(') T ');
  await until(() => !existsSync(threads) || readdirSync(threads).every(stopped));
}

/** Returns the sum of the series that have these labels, such as `call="Acquire"`. */
async function metric(http, name, labels) {
  const lines = (await (await fetch(`http://${http}/metrics`)).text()).split('\n');
  const series = lines.filter((line) => line.split(/[{ ]/)[0] === name && labels.every((label) => line.includes(label)));
  return series.reduce((sum, line) => sum + Number(line.split(' ').at(-1)), 0);
}

/** Starts three nodes. The leader is first. */
export async function startCluster(pools) {
  const names = ['a', 'b', 'c'];
  const certs = join(mkdtempSync(join(dir, 'cluster-')), 'certs');
  await admitctl('certs', 'init', '--dir', certs, ...names.map((name) => `${name}=127.0.0.1`));
  const peers = await Promise.all(names.map(async () => `127.0.0.1:${await freePort()}`));
  const nodes = await Promise.all(names.map((name, i) => startNode(pools, {
    flags: [
      '--peer-addr', peers[i], '--join', String(peers), '--bootstrap-expect', '3',
      '--peer-ca', `${certs}/ca.crt`, '--peer-cert', `${certs}/${name}.crt`, '--peer-key', `${certs}/${name}.key`,
    ],
  })));
  const leader = (await Promise.all(nodes.map((node) => node.metric('admit_raft_leader')))).indexOf(1);
  return [...nodes.splice(leader, 1), ...nodes];
}

export const noNginx = await run('nginx', ['-v']).then(() => false, () => process.env.CI !== 'true' && 'needs nginx');

/** Starts nginx with default limits in front of a node. `session` replaces the directives for the Session method. */
export async function startNginx(upstream, session = `grpc_pass ${upstream};`) {
  const home = mkdtempSync(join(dir, 'nginx-'));
  const address = `127.0.0.1:${await freePort()}`;
  writeFileSync(join(home, 'nginx.conf'), `
    daemon off; master_process off; pid pid; events {}
    http {
      ${['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((name) => `${name}_temp_path temp;`).join(' ')}
      log_format status '$status';
      access_log off;
      server {
        listen ${address} http2;
        location / { grpc_pass ${upstream}; }
        location /admit.v1.SessionService/ { access_log sessions.log status; ${session} }
      }
    }`);
  start('nginx', ['-p', home, '-c', 'nginx.conf', '-e', 'error.log']);
  await until(() => existsSync(join(home, 'pid')));
  /** The HTTP status of each Session stream that has ended. */
  const sessions = () => readFileSync(join(home, 'sessions.log'), 'utf8').split('\n').slice(0, -1);
  return { address, sessions };
}

/** Forwards TCP connections. `choose` gets the number of each, from 0, and returns its upstream. */
export async function startBalancer(t, choose) {
  const sockets = [];
  const server = createServer({ noDelay: true }, (socket) => {
    const [host, port] = choose(sockets.push(socket) - 1).split(':');
    if (!socket.destroyed) pipeline(socket, connect({ host, port, noDelay: true }), socket, () => {});
  }).listen(0, '127.0.0.1');
  t.after(() => {
    server.close();
    sockets.forEach((socket) => socket.destroy());
  });
  await once(server, 'listening');
  return { address: `127.0.0.1:${server.address().port}`, sockets };
}

export async function startSidecar(upstream) {
  const path = join(dir, 'sidecar.sock');
  start(join(bin, 'admitd'), ['sidecar', '--listen', `unix:${path}`, '--upstream', upstream, '--http-addr', '']);
  await until(() => existsSync(path));
  return `unix:${path}`;
}

export const noRedis = await run('redis-server', ['--version']).then(() => false, () => process.env.CI !== 'true' && 'needs redis-server');

/** Returns the URL of a new Redis. */
export async function startRedis(...flags) {
  const port = await freePort();
  start('redis-server', ['--bind', '127.0.0.1', '--port', port, '--save', '', ...flags]);
  await until(() => run('redis-cli', ['-p', port, 'ping']));
  return `redis://127.0.0.1:${port}`;
}
