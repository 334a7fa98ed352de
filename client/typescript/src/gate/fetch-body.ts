// Follows the body of a fetch Response, which is where a handler's work goes on after it has returned.
import { setImmediate as nextTurn } from 'node:timers/promises';
import { offAbort, onAbort } from '../abort';
import { ABANDONED_MS, type Hold } from './hold';

type Reader = ReadableStreamDefaultReader<Uint8Array>;
type Read = ReturnType<Reader['read']>;

/** Returns a body with the same bytes, and ends the hold when that is complete, fails, is cancelled or is not read. */
export async function followBody(request: Request, { body, status, headers }: Response, hold: Hold): Promise<Uint8Array | ReadableStream | null> {
  if (!body) {
    await hold.end(status);
    return null;
  }
  const reader: Reader = body.getReader();
  const reads: Read[] = [];
  const whole = await readIfComplete(reader, reads);
  const unwanted = request.method === 'HEAD' || request.signal.aborted;
  if (!whole && !unwanted) return relay(request, reader, reads, status, Number(headers.get('Content-Length') ?? Infinity), hold);
  reader.cancel().catch(() => {});
  await hold.end(status);
  return whole ?? null;
}

/**
 * A string and a stream look the same in a Response, but a server sends Content-Length only with the first.
 * This returns the body if it is one chunk that is already there, and leaves the reads that it started in `reads`.
 */
async function readIfComplete(reader: Reader, reads: Read[]): Promise<Uint8Array | undefined> {
  const tooLate = nextTurn(undefined);
  const read = () => Promise.race([reads[reads.push(reader.read()) - 1], tooLate]).catch(() => undefined);
  const first = await read();
  if (!first) return undefined;
  if (first.done) return new Uint8Array();
  return first.value instanceof Uint8Array && (await read())?.done ? first.value : undefined;
}

/** `unsent` is the Content-Length, with which the caller knows the last chunk before the stream ends. */
function relay(request: Request, reader: Reader, reads: Read[], status: number, unsent: number, hold: Hold): ReadableStream {
  let reading = false;
  // Other middleware can drop a response without cancelling its body.
  const unread = setTimeout(() => reading || end(), ABANDONED_MS).unref();
  const end = () => {
    clearTimeout(unread);
    offAbort(request.signal, cancel);
    return hold.end(status);
  };
  const cancel = (reason: unknown = request.signal.reason) => {
    void end();
    reader.cancel(reason).catch(() => {});
  };
  onAbort(request.signal, cancel);
  return new ReadableStream({
    async pull(controller) {
      reading = true;
      const chunk = await (reads.shift() ?? reader.read()).catch(async (error) => {
        void hold.fail(error, status);
        await end();
        throw error;
      });
      reading = false;
      unread.refresh();
      unsent -= chunk.value?.length ?? 0;
      if (chunk.done || unsent <= 0) await end();
      if (chunk.done) controller.close();
      else controller.enqueue(chunk.value);
    },
    cancel,
  }, { highWaterMark: 0 });
}
