// The TypeScript load of e2e/soak. It prints the number of granted and of refused calls each second, until it is killed.
import { Client } from '../dist/index.js';

const CALLERS = 64;

const client = new Client();
let [granted, refused] = [0, 0];
setInterval(() => console.log(`${granted} ${refused}`), 1000);

await Promise.all(Array.from({ length: CALLERS }, async () => {
  for (;;) {
    await client.permit('p', { tenant: 'busy', maxWaitMs: 0 }, () => { granted++; }).catch((error) => {
      if (++refused === 1) console.error('first refusal:', error);
    });
  }
}));
