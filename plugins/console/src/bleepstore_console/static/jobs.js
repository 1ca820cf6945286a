// Follows the jobs, snapshots and forks of a page that have not ended.
// The page is loaded again when one reaches another stage, or no longer exists.

import { attempt } from "./requests.js";

const INTERVAL = 1_000; // milliseconds
const followed = new Map([...document.querySelectorAll("[data-job]")].map((each) => [each.dataset.job, each]));

async function update() {
  const { jobs } = await attempt("GET", location.pathname + location.search);
  const shown = jobs.filter(({ id }) => followed.has(id));
  const mayReload = !document.querySelector(".pop[open]");
  if (shown.length < followed.size && mayReload) return location.reload();
  for (const job of shown) {
    const element = followed.get(job.id), bar = element.querySelector("progress[max]");
    if (job.stage !== element.dataset.stage && mayReload) return location.reload();
    element.querySelector(".job-count").textContent = job.progress;
    if (bar) Object.assign(bar, { max: job.total || 1, value: job.done });
  }
}

async function follow() {
  try {
    if (!document.hidden) await update();
  } catch (failure) {
    if ([401, 404].includes(failure.status)) location.reload();
    for (const each of followed.values()) each.querySelector(".job-count").textContent = `${failure.message} Trying again.`;
  }
  setTimeout(follow, INTERVAL);
}

if (followed.size) setTimeout(follow, INTERVAL / 2);
