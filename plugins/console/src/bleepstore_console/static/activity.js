// Adds new requests to the list while the page is visible.

import { attempt } from "./requests.js";

const MAX_ROWS = 500, LIVE = "New requests appear at the top.";
const list = document.querySelector("#requests"), rows = list.tBodies[0], state = document.querySelector("#live");
const query = new URLSearchParams(location.search);
query.delete("request");
query.set("after", list.dataset.after);
query.set("refusal", list.dataset.refusal);

const seconds = (count) => new Promise((done) => setTimeout(done, 1000 * count));
const visible = () => new Promise((done) => document.addEventListener("visibilitychange", done, { once: true }));

async function follow() {
  const answer = await attempt("GET", `/activity/new?${query}`);
  query.set("after", answer.after);
  const added = document.createElement("template");
  added.innerHTML = answer.rows; // the server has escaped all values
  rows.prepend(added.content);
  while (rows.rows.length > MAX_ROWS) rows.lastElementChild.remove();
  if (rows.rows.length) document.querySelector(".empty").hidden = true;
  state.textContent = answer.missed ? "There were more requests than the server keeps." : LIVE;
}

state.textContent = LIVE;
(async () => {
  while (true) {
    if (document.hidden) await visible();
    try {
      await follow();
    } catch (error) {
      if (error.status === 401) location.reload();
      state.textContent = `New requests are not shown: ${error.message} Trying again.`;
      await seconds(3);
    }
  }
})();
