// Takes tokens from admit or Redis in a closed loop. languages.go describes the input and output.
// The SDK's directory comes before the settings.
const { createInterface } = require('node:readline');
const Redis = require('ioredis');

const [sdk, argument] = process.argv.slice(2);
const { Client } = require(sdk);

function openAdmit({ admit, pool }, options) {
  const client = new Client(admit, options);
  return { take: (tenant) => client.take(pool, { tenant }), close: () => client.close() };
}

async function openRedis({ redis, lua, lua_args: args }) {
  const client = new Redis(`redis://${redis}`);
  const sha = await client.script('LOAD', lua);
  const take = async (tenant) => {
    if (await client.evalsha(sha, 1, tenant, ...args) !== 1) throw new Error('Redis denied a token');
  };
  return { take, close: () => client.quit() };
}

const sides = { admit: openAdmit, unary: (settings) => openAdmit(settings, { session: false }), redis: openRedis };

async function runRound(take, callers, seconds) {
  const start = performance.now();
  const cpu = process.cpuUsage();
  let calls = 0;
  await Promise.all(Array.from({ length: callers }, async (_, i) => {
    const tenant = `tenant-${String(i).padStart(3, '0')}`;
    for (; performance.now() < start + seconds * 1000; calls++) await take(tenant);
  }));
  const { user, system } = process.cpuUsage(cpu);
  return { calls, seconds: (performance.now() - start) / 1000, cpu_seconds: (user + system) / 1e6 };
}

async function main(settings) {
  const { take, close } = await sides[settings.side](settings);
  for await (const line of createInterface({ input: process.stdin })) {
    console.log(JSON.stringify(await runRound(take, settings.callers, Number(line))));
  }
  await close();
}

if (argument) main(JSON.parse(argument));
else console.log(`Node.js ${process.versions.node}, ioredis ${require('ioredis/package.json').version}`);
