// Compares Acquire and Release through the SDK and through raw stubs, in alternating rounds.
import { randomUUID } from 'node:crypto';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { Client } from '@admitd/client';
import grpc from '@grpc/grpc-js';
import { loadSync } from '@grpc/proto-loader';
import { startNode } from '../test/servers.mjs';

const CALLERS = 32;
const ROUNDS = 20;
const ROUND_MS = 300;
const MIN_RATIO = 0.8;

const [pool, tenant] = ['bench', 'acme'];
const { address } = await startNode([{ name: pool }]);
const includeDirs = [fileURLToPath(new URL('../../../proto', import.meta.url))];
const { AdmissionService } = grpc.loadPackageDefinition(loadSync('admit/v1/admission_service.proto', { includeDirs })).admit.v1;
const stub = new AdmissionService(address, grpc.credentials.createInsecure());
const [acquire, release] = [stub.acquire, stub.release].map((method) => promisify(method).bind(stub));
const client = new Client(address);

const cycles = {
  raw: async () => release({ token: (await acquire({ pool, tenant, requestId: randomUUID() })).decision.permit.token }),
  sdk: () => client.permit(pool, { tenant }, () => {}),
};

async function perSecond(cycle, ms) {
  const start = performance.now();
  let count = 0;
  await Promise.all(Array.from({ length: CALLERS }, async () => {
    for (; performance.now() - start < ms; count++) await cycle();
  }));
  return (1000 * count) / (performance.now() - start);
}

for (const cycle of Object.values(cycles)) await perSecond(cycle, 2000); // warm up
const mean = { raw: 0, sdk: 0 };
for (let round = 0; round < ROUNDS; round++) {
  for (const name of round % 2 ? ['raw', 'sdk'] : ['sdk', 'raw']) mean[name] += (await perSecond(cycles[name], ROUND_MS)) / ROUNDS;
}
const ratio = mean.sdk / mean.raw;
console.log(`permits/s: raw stubs ${mean.raw.toFixed(0)}, SDK ${mean.sdk.toFixed(0)}; ratio ${ratio.toFixed(2)}, minimum ${MIN_RATIO}`);
process.exit(ratio >= MIN_RATIO ? 0 : 1);
