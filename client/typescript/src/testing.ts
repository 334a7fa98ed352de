// Helpers for testing code that uses admit: a real throwaway node, and claims from plain values.
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { check, either, is } from './check';
import { type Claim, onFail } from './claim';
import { Client, type ClientOptions } from './client';
import { AdmitError } from './errors';
import { Lease } from './lease';
import { now } from './time';

const START_TIMEOUT_MS = 60_000;
const MAX_OUTPUT = 64 << 10;
const NOT_FOUND = 'admitd was not found; install the admitd-server tarball, put it on PATH, or set ADMITD to its path';

/** A single node on a free loopback port, without TLS. */
export class TestNode {
  /** The gRPC address, as ADMIT_ADDR takes it. */
  address = '127.0.0.1:0';
  /** A client that is connected to the node. */
  client!: Client;
  private readonly directory = mkdtempSync(join(tmpdir(), 'admit-'));
  private process?: ChildProcess;
  private httpPort = 0;

  private constructor() {}

  /**
   * Runs the program in the variable ADMITD, or else `admitd` from this platform's server package or from PATH.
   * @param policy The text of a policy file, or the same as an object.
   */
  static async start(policy: string | object, options: ClientOptions = {}): Promise<TestNode> {
    check('policy', policy, either(is.string, is.object));
    const node = new TestNode();
    process.on('exit', node.discard);
    try {
      writeFileSync(join(node.directory, 'policy.yaml'), typeof policy === 'string' ? policy : JSON.stringify(policy));
      await node.restart();
      node.client = new Client(node.address, { caCert: '', cert: '', certKey: '', token: '', ...options });
    } catch (error) {
      node.discard();
      throw error;
    }
    return node;
  }

  /** Kills the node, to test an outage. */
  async stop(): Promise<void> {
    if (this.process?.kill('SIGKILL')) await once(this.process, 'exit');
  }

  /** Starts the node again, with its address and its state. */
  async restart(): Promise<void> {
    await this.stop();
    const file = (name: string) => join(this.directory, name);
    const flags = ['--test-mode', '--data', file('data'), '--policy-file', file('policy.yaml'), '--grpc-addr', this.address, '--http-addr', '127.0.0.1:0'];
    const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith('ADMIT_')));
    this.process = spawn(process.env.ADMITD || packagedProgram() || 'admitd', flags, { env, stdio: ['ignore', 'pipe', 'pipe'] });
    [this.address, this.httpPort] = await awaitAddresses(this.process);
  }

  /**
   * Moves the node's time forward, and resolves once the jobs that became due can be claimed. It ends no running permit.
   * The test's own clock does not move.
   */
  async advance(durationMs: number): Promise<void> {
    check('durationMs', durationMs, is.ms);
    const socket = connect(this.httpPort, '127.0.0.1'); // tests often mock fetch and node:http
    socket.setTimeout(START_TIMEOUT_MS, () => socket.destroy(new Error('timed out')));
    socket.write(`POST /test/advance?duration=${durationMs.toFixed(3)}ms HTTP/1.0\r\n\r\n`);
    const response = await text(socket).catch((cause: Error) => {
      throw new AdmitError(`advance failed: ${cause.message}; if the node is stopped, call restart first`, { cause });
    });
    if (!response.startsWith('HTTP/1.0 200 ')) throw new AdmitError(`advance failed: ${response.split('\r\n\r\n').at(-1)!.trim()}`);
  }

  /** Closes the client, stops the node and deletes its data. */
  async close(): Promise<void> {
    await this.client.close();
    await this.stop();
    this.discard();
  }

  private readonly discard = (): void => {
    process.off('exit', this.discard);
    this.process?.kill('SIGKILL');
    rmSync(this.directory, { recursive: true, force: true, maxRetries: 5 });
  };
}

/**
 * Finds admitd in the platform's server package. It also resolves from the working directory, because with pnpm or linked
 * packages the SDK cannot see the project's other packages.
 */
function packagedProgram(): string | undefined {
  try {
    return require.resolve(`@admitd/server-${process.platform}-${process.arch}/bin/admitd`, { paths: [__dirname, process.cwd()] });
  } catch {
    return undefined;
  }
}

function awaitAddresses(child: ChildProcess): Promise<[grpcAddress: string, httpPort: number]> {
  return new Promise((resolve, reject) => {
    let output = '';
    const fail = () => reject(new AdmitError(`admitd did not start:\n${output}`));
    setTimeout(fail, START_TIMEOUT_MS).unref();
    child.on('close', fail);
    child.on('error', (cause) => reject(new AdmitError(NOT_FOUND, { cause })));
    for (const stream of [child.stdout!, child.stderr!]) {
      stream.on('data', (chunk) => {
        if (output.length < MAX_OUTPUT) output += chunk;
        const ready = /gRPC on (127\.0\.0\.1:\d+), metrics on http:\/\/127\.0\.0\.1:(\d+)\//.exec(output);
        if (ready) resolve([ready[1], Number(ready[2])]);
      });
    }
  });
}

/** What a handler has set on its claim. Each field is named after its setter, and is absent if that was not called. */
export interface Report {
  done?: boolean;
  /** From `failClaim`. */
  error?: unknown;
  nextRun?: Date;
  actualCost?: number;
  actualCosts?: Record<string, number>;
  observed?: Record<string, number>;
  unbilled?: boolean;
  overloaded?: boolean;
  failureCode?: string;
}

const reports = new WeakMap<Claim, () => Report>();

/**
 * Returns a claim for calling a handler directly. It never expires. `onFail` receives the error of each `failClaim`.
 * `reported` returns what the handler set.
 */
export function makeClaim(fields: Pick<Claim, 'key'> & Partial<Claim> & { onFail?: (error: unknown) => void }): Claim {
  check('key', fields?.key, is.string);
  const lease = new Lease({ token: '', fence: 1, pool: 'pool', tenant: 'tenant', lane: 'default' }, now());
  const { onFail: fail = () => {}, ...rest } = fields;
  const claim = {
    ...lease.permit, ...lease.asClaim(),
    category: '', route: '', group: '', dueAt: new Date(), attempt: 1, catchUp: false, cost: 1, costs: {}, ...rest,
  };
  const failure: Pick<Report, 'error'> = {};
  reports.set(claim, () => ({
    ...lease.usage, ...failure,
    ...(lease.done && { done: true }),
    ...(lease.nextRun && { nextRun: lease.nextRun }),
    ...(lease.failureCode && { failureCode: lease.failureCode }),
  }));
  const recordFailure = (error: unknown): void => {
    failure.error = error;
    fail(error);
  };
  return Object.assign(claim, { [onFail]: recordFailure });
}

/** Returns what a handler has set on a claim from `makeClaim`. */
export function reported(claim: Claim): Report {
  const report = reports.get(claim);
  if (!report) throw new TypeError('claim must be the object that makeClaim returned, and not a copy or a claim from a worker');
  return report();
}
