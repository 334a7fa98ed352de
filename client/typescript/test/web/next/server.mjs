// Serves the build as `next start` does, which cannot raise its listen backlog of 511.
import { createServer } from 'node:http';
import { fileURLToPath } from 'node:url';
import next from 'next';
import { address } from './contract.mjs';

const app = next({ dev: false, dir: fileURLToPath(new URL('.', import.meta.url)), hostname: address.host, port: address.port });
await app.prepare();
createServer(app.getRequestHandler()).listen(address);
