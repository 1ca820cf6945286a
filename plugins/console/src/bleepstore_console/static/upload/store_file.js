// Stores one file as an object: a small one with one request, a large one in parts.
//
// Each piece is read into memory before it is sent. So a file that changes is told apart from a lost connection: browsers
// refuse to read a file that is not as it was when it was chosen.

import { Failure, attempt, send } from "../requests.js";
import { Crc64 } from "./crc64.js";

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
// Returns the state: "stored", or "unchanged" if the object already has the content and the date of the file.
export async function store(item, signal) {
  const { file } = item;
  const query = { key: item.key, type: file.type, modified: file.lastModified, size: file.size };
  if (item.replace) query.replace = 1;
  item.sent = item.resumed = 0;
  const state = await (file.size < MIN_SIZE_FOR_PARTS ? inTurn(() => storeWhole(item, query, signal)) : storeParts(item, query, signal));
  item.sent = file.size;
  return state;
}

const address = (item, path, query) => `/buckets/${encodeURIComponent(item.bucket)}/${path}?${new URLSearchParams(query)}`;

// The server adds a number to a name that is taken by an object that the person may not read.
function rename(item, key) {
  item.path = key.slice(item.key.length - item.path.length);
  item.key = key;
}

async function storeWhole(item, query, signal) {
  const body = await read(item, 0, item.file.size);
  if (body.byteLength > MAX_ATOMIC_READ) await read(item, 0, 1); // It did not change while it was read.
  const reply = await send("PUT", address(item, "file", query), { body, signal, onProgress: (sent) => { item.sent = sent; } });
  if (reply.key) rename(item, reply.key);
  return reply.unchanged ? "unchanged" : "stored";
}

// Throws Failure unless the file has the checksum of the existing object.
async function compare(item, checksum, signal) {
  const crc = new Crc64();
  for (let start = 0; start < item.file.size; start += MIN_SIZE_FOR_PARTS) {
    signal.throwIfAborted();
    crc.update(await read(item, start, start + MIN_SIZE_FOR_PARTS));
    item.sent = item.resumed = start;
  }
  if (crc.base64 !== checksum) throw new Failure(412, "ObjectExists", `An object with the name ${item.key} exists already.`);
  item.resumed = item.file.size;
  return "unchanged";
}

async function storeParts(item, query, signal) {
  const { file } = item;
  const plan = await send("POST", address(item, "uploads", query), { signal });
  if (plan.existing) return compare(item, plan.existing, signal);
  const upload = { ...query, key: plan.key ?? query.key, upload: plan.upload };
  const waitingParts = [], etags = {};
  for (let number = 1, start = 0; start < file.size; number++, start += plan.part_size) {
    waitingParts.push({ number, start, end: Math.min(start + plan.part_size, file.size), sent: 0 });
  }
  // The parts stop if one of them fails, or the person cancels. Safari has AbortSignal.any only from 17.4 on.
  const parts = new AbortController();
  const stop = () => parts.abort(signal.reason);
  signal.addEventListener("abort", stop);
  if (signal.aborted) stop();
  const sendMissing = async () => {
    for (let part; (part = waitingParts.shift()); ) {
      await inTurn(async () => {
        parts.signal.throwIfAborted();
        const body = await read(item, part.start, part.end), stored = plan.stored_parts[part.number];
        // A stored part can be of another file with the same name, size and date.
        if (stored && stored.checksum === new Crc64().update(body).base64) {
          etags[part.number] = stored.etag;
          item.sent += body.byteLength;
          item.resumed += body.byteLength;
          return;
        }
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
    rename(item, upload.key);
    return "stored";
  } catch (error) {
    parts.abort();
    // If the connection is lost, the page lists it later as an unfinished upload.
    await attempt("POST", address(item, "uploads/discard", upload)).catch(() => {});
    throw error;
  } finally {
    signal.removeEventListener("abort", stop);
  }
}
