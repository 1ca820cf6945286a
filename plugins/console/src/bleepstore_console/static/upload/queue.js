// Stores files, a few at a time, until all are stored, the person cancels, or the server has no more space.

import { store } from "./store_file.js";

const MAX_FILES = 4; // at a time
const FINAL = new Set(["QuotaExceeded", "InsufficientStorage", "NoSuchBucket"]); // Further files would fail, too.
const MAX_NUMBER = 1000;
const HIDDEN = "HiddenObjectExists"; // The person may not read the object, and is not asked about it.

// As numbered() of moving/entry_names.py: "cat (2).jpg", "logs (2).tar.gz", ".profile (2)".
export function numbered(path, number) {
  const start = path.lastIndexOf("/") + 1, name = path.slice(start);
  const end = start + name.match(/^(.+?)(?:(?:\.tar)?\.[^.]*)?$/s)[1].length;
  return `${path.slice(0, end)} (${number})${path.slice(end)}`;
}

// Stores a.jpg as "a (2).jpg", or with the next number that is free.
async function storeWithNumber(item, signal) {
  const { key, path } = item;
  for (let number = 2; ; number++) {
    Object.assign(item, { key: numbered(key, number), path: numbered(path, number) });
    try {
      return await store(item, signal);
    } catch (failure) {
      if (!["ObjectExists", HIDDEN].includes(failure.code) || number === MAX_NUMBER) throw failure;
    }
  }
}

async function storeWithName(item, signal) {
  try {
    return await store(item, signal);
  } catch (failure) {
    if (failure.code !== HIDDEN) throw failure;
    return storeWithNumber(item, signal);
  }
}

export class Queue extends EventTarget {
  items = []; // as store() has them, with `state`: "", "stored", "unchanged", "exists", "skipped" or "failed", and `reason`
  isRunning = false;
  wasCancelled = false;
  stopReason = "";
  #next = 0; // index of the item that is stored next
  #workers = 0;
  #stopped = new AbortController();

  add(items) {
    for (const item of items) this.items.push({ state: "", reason: "", sent: 0, resumed: 0, ...item });
    this.isRunning = true;
    while (this.#workers < MAX_FILES && this.#next < this.items.length) this.#work();
  }

  // Stores items of this queue again, with these changes.
  retry(items, changes) {
    const retried = new Set(items);
    this.items = this.items.filter((item) => !retried.has(item));
    this.#next = this.items.length;
    this.add(items.map((item) => ({ ...item, state: "", reason: "", ...changes })));
  }

  cancel() {
    this.wasCancelled = true;
    this.#stopped.abort();
  }

  async #work() {
    this.#workers++;
    while (this.#next < this.items.length && !this.#stopped.signal.aborted) await this.#store(this.items[this.#next++]);
    if (--this.#workers) return;
    this.isRunning = false;
    this.dispatchEvent(new Event("end"));
  }

  async #store(item) {
    try {
      item.state = await (item.keepsBoth ? storeWithNumber : storeWithName)(item, this.#stopped.signal);
    } catch (failure) {
      item.sent = item.resumed = 0;
      if (this.wasCancelled) return;
      item.state = failure.code === "ObjectExists" ? "exists" : "failed";
      item.reason = failure.message;
      if (!FINAL.has(failure.code)) return;
      this.stopReason = failure.message;
      this.#next = this.items.length; // Files that are being sent may still fit.
    }
  }
}
