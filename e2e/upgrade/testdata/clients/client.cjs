// See releasedClient in clients_test.go. An unhandled rejection ends the process.
const { setTimeout: sleep } = require('node:timers/promises');
const { Client } = require(process.env.SDK);

const [tenant, provider] = process.argv.slice(2);
const admit = new Client();
let stopped = false;
process.once('SIGTERM', () => {
  stopped = true;
});

async function produce() {
  for (let i = 0; !stopped; i++) {
    await admit.permit('calls', { tenant }, () => admit.schedule('email', { tenant, key: String(i) }));
    console.log(`scheduled /${tenant}/${i}`);
    await sleep(200);
  }
}

async function send(claim) {
  const path = `/${claim.tenant}/${claim.key}`;
  const response = await fetch(`http://${provider}${path}`, { method: 'HEAD' });
  if (!response.ok) throw new Error(response.statusText);
  console.log(`sent ${path}`);
}

produce().then(() => admit.close());
admit.work('email', send, { concurrency: 2 });
