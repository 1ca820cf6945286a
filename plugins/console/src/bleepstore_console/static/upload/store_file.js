// Stores one file as an object: a small one with one request, a large one in parts.
//
// Each piece is read into memory before it is sent. So a file that changes is told apart from a lost connection: browsers
// refuse to read a file that is not as it was when it was chosen.

import { Failure, attempt, send } from "../requests.js";

const MAX_REQUESTS = 4; // at a time. Browsers allow six for each server.
const MIN_SIZE_FOR_PARTS = 8 * 1024 * 1024;
const MAX_ATOMIC_READ = 64 * 1024;

let free = MAX_REQUESTS;
const waiting = [];

async function inTurn(work) {
  while (!free) await new Promise((next) => waiting.push(next));
  free--;
  try {
    return await work();
  } finally {
    free++;
    waiting.shift()?.();
  }
}

async function read(item, start, end) {
  try {
    return await item.file.slice(start, end).arrayBuffer();
  } catch {
    throw new Failure(0, "FileChanged", "It was changed or removed during the upload, or may not be read. Nothing of it was stored.");
  }
}

// item: { bucket, key, file, replace }. Sets `sent` and `resumed`, in bytes. Throws Failure, or the reason of the signal.
export async function store(item, signal) {
  const { file } = item;
  const query = { key: item.key, type: file.type, modified: file.lastModified, size: file.size };
  if (item.replace) query.replace = 1;
  item.sent = item.resumed = 0;
  if (file.size < MIN_SIZE_FOR_PARTS) await inTurn(() => storeWhole(item, query, signal));
  else await storeParts(item, query, signal);
  item.sent = file.size;
}

const address = (item, path, query) => `/buckets/${encodeURIComponent(item.bucket)}/${path}?${new URLSearchParams(query)}`;

async function storeWhole(item, query, signal) {
  const body = await read(item, 0, item.file.size);
  if (body.byteLength > MAX_ATOMIC_READ) await read(item, 0, 1); // It did not change while it was read.
  await send("PUT", address(item, "file", query), { body, signal, onProgress: (sent) => { item.sent = sent; } });
}

async function storeParts(item, query, signal) {
  const { file } = item;
  const plan = await send("POST", address(item, "uploads", query), { signal });
  if (plan.stored) return;
  const upload = { ...query, upload: plan.upload };
  const stored = new Set(plan.parts), missing = [], etags = {};
  for (let number = 1, start = 0; start < file.size; number++, start += plan.part_size) {
    const end = Math.min(start + plan.part_size, file.size);
    if (stored.has(number)) item.sent += end - start;
    else missing.push({ number, start, end, sent: 0 });
  }
  item.resumed = item.sent;
  // The parts stop if one of them fails, or the person cancels. Safari has AbortSignal.any only from 17.4 on.
  const parts = new AbortController();
  const stop = () => parts.abort(signal.reason);
  signal.addEventListener("abort", stop);
  if (signal.aborted) stop();
  const sendMissing = async () => {
    for (let part; (part = missing.shift()); ) {
      await inTurn(async () => {
        parts.signal.throwIfAborted();
        const body = await read(item, part.start, part.end);
        const onProgress = (sent) => { item.sent += sent - part.sent; part.sent = sent; };
        const url = address(item, "uploads/part", { ...upload, number: part.number });
        etags[part.number] = (await send("PUT", url, { body, signal: parts.signal, onProgress })).etag;
      });
    }
  };
  try {
    await Promise.all(Array.from({ length: MAX_REQUESTS }, sendMissing));
    await read(item, 0, 1);
    await send("POST", address(item, "uploads/complete", upload), { body: JSON.stringify(etags), signal });
  } catch (error) {
    parts.abort();
    // If the connection is lost, the page lists it later as an unfinished upload.
    await attempt("POST", address(item, "uploads/discard", upload)).catch(() => {});
    throw error;
  } finally {
    signal.removeEventListener("abort", stop);
  }
}
