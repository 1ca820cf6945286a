// Texts about the uploads of a queue.

import { connection } from "../requests.js";
import { size } from "../sizes.js";

const WINDOW = 10_000; // milliseconds over which the rate is measured
const TROUBLES = {
  lost: "The connection was lost. The upload continues as soon as the server answers.",
  "signed out": "You are signed out. Sign in again in another tab, and the upload continues.",
};

const counted = (count, noun) => `${count.toLocaleString("en")} ${noun}${count === 1 ? "" : "s"}`;

function duration(seconds) {
  if (seconds < 60) return counted(Math.ceil(seconds), "second");
  if (seconds < 5400) return counted(Math.round(seconds / 60), "minute");
  return counted(Math.round(seconds / 3600), "hour");
}

export const files = (count) => counted(count, "file");

export class Progress {
  #samples = [];

  // Returns { text, share }, with the share between 0 and 1. Call it regularly.
  measure(queue, now = performance.now()) {
    let total = 0, sent = 0, resumed = 0, ended = 0;
    for (const item of queue.items) {
      total += item.file.size + 1; // so that empty files count
      sent += item.sent + (item.state ? 1 : 0);
      resumed += item.resumed;
      if (item.state) ended++;
    }
    this.#samples.push([now, sent - resumed]);
    while (this.#samples[0][0] < now - WINDOW) this.#samples.shift();
    const [[start, before]] = this.#samples;
    const rate = now > start ? ((sent - resumed - before) * 1000) / (now - start) : 0;
    const parts = [`Uploading ${Math.min(ended + 1, queue.items.length)} of ${files(queue.items.length)}`];
    if (rate > 0) parts.push(`${size(rate)}/s`, `${duration((total - sent) / rate)} left`);
    return { text: TROUBLES[connection.trouble] ?? parts.join(" · "), share: sent / total };
  }
}

// The message after uploads of which none has failed.
export function summary(queue) {
  const results = { stored: "uploaded", unchanged: "already there with the same content", skipped: "skipped" };
  const sentences = Object.entries(results).map(([state, result]) => {
    const count = queue.items.filter((item) => item.state === state).length;
    return count && `${files(count)} ${count === 1 ? "was" : "were"} ${result}.`;
  });
  return sentences.filter(Boolean).join(" ");
}

// What was stored and what was not: { text, details }.
export function report(queue) {
  const stored = [], unchanged = [], other = [];
  for (const item of queue.items) {
    if (item.state === "stored") stored.push(item.path);
    else if (item.state === "unchanged") unchanged.push(item.path);
    else other.push(item.reason ? `${item.path}: ${item.reason}` : item.path);
  }
  const more = (paths, result) => (paths.length ? `, ${paths.length.toLocaleString("en")} ${result}` : "");
  const text = [
    queue.wasCancelled && "Cancelled.",
    queue.stopReason,
    `${files(stored.length)} stored${more(unchanged, "already there")}${more(other, "not stored")}.`,
  ];
  const lists = [["Not stored:", ...other], ["Stored:", ...stored], ["Already there with the same content:", ...unchanged]]
    .filter((lines) => lines.length > 1);
  return { text: text.filter(Boolean).join(" "), details: lists.map((lines) => lines.join("\n")).join("\n\n") };
}
