// Adds a BullMQ job for each line of its input, and prints by how many bytes Redis's memory grew.
// Its argument is Redis's address.
import { text } from "node:stream/consumers";
import { setTimeout } from "node:timers/promises";
import { Queue } from "bullmq";
import { Redis } from "ioredis";

const address = process.argv[2];
const keys = (await text(process.stdin)).trim().split("\n");
const redis = new Redis(`redis://${address}`);
const queue = new Queue("email", { connection: redis });
const info = async (field) => Number((await redis.info()).match(`\n${field}:(\\d+)`)[1]);

async function add(from, to) {
  for (; from < to; from += 1000) {
    await queue.addBulk(keys.slice(from, Math.min(from + 1000, to)).map((jobId) => ({ name: "send", data: {}, opts: { jobId } })));
  }
}

await queue.waitUntilReady();
const empty = await info("used_memory_rss");
const saveAt = Math.floor(keys.length * 0.9);
await add(0, saveAt);
await redis.bgsave(); // Redis copies each page that it writes during a save
await add(saveAt, keys.length);
do await setTimeout(500); // and it samples its resident memory only ten times a second
while (await info("rdb_bgsave_in_progress"));

const waiting = await queue.getWaitingCount();
if (waiting !== keys.length) throw new Error(`${waiting} of ${keys.length} jobs wait`);
console.log(JSON.stringify({ Resident: (await info("used_memory_rss")) - empty, Copied: await info("rdb_last_cow_size") }));
await queue.close();
redis.disconnect();
