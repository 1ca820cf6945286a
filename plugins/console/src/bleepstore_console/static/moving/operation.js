// Shows the progress of a move, a copy or an undo, then its question or its failures.
//
// One request does the work. Its reply can be lost, for example in the timeout of a proxy, so others ask for the state.

import { attempt } from "../requests.js";

const POLL_INTERVAL = 300; // milliseconds; shorter work shows no dialog
const dialog = document.querySelector("#operation-dialog");
const [working, result, heading, bar, status, cancel] = [".working", ".result", "h2", "progress", "[role=status]", "button"]
  .map((part) => dialog.querySelector(part));
const pause = () => new Promise((resolve) => setTimeout(resolve, POLL_INTERVAL));
let operation;

const post = (action, fields = {}) => attempt("POST", `/moves/${operation.id}/${action}`, { body: new URLSearchParams(fields) });

// The open object may have been moved.
function reload() {
  const address = new URL(location);
  for (const name of ["object", "version"]) address.searchParams.delete(name);
  history.replaceState(null, "", address);
  location.reload();
}

function show(part) {
  working.hidden = part !== working;
  result.hidden = part !== result;
  if (!dialog.open) dialog.showModal();
}

function drawProgress() {
  const { title, handled, total } = operation, number = (count) => count.toLocaleString("en");
  heading.textContent = title;
  if (total > 1) Object.assign(bar, { max: total, value: handled });
  else bar.removeAttribute("value");
  status.textContent = total > 1 ? `${number(handled)} of ${number(total)} objects` : handled ? `${number(handled)} done` : "Working…";
  show(working);
}

function drawOutcome() {
  if (!operation.html) return reload();
  const outcome = document.createElement("template");
  outcome.innerHTML = operation.html; // rendered and escaped by the server
  result.replaceChildren(outcome.content);
  show(result);
  result.querySelector(".main").focus();
}

function drawError(error) {
  operation = { ...operation, state: "ended" };
  heading.textContent = "The result is unknown";
  status.textContent = error.message;
  bar.hidden = true;
  Object.assign(cancel, { textContent: "Close", disabled: false });
  show(working);
}

async function run(fields) {
  let reply, isLost = false;
  operation.state = "running";
  cancel.disabled = false;
  const work = post("run", fields).then((state) => { reply = state; }, () => { isLost = true; });
  for (;;) {
    await (reply || isLost ? pause() : Promise.race([work, pause()]));
    if (reply && reply.state !== "running") break;
    try {
      const wasLost = isLost || reply, state = await attempt("GET", `/moves/${operation.id}`);
      if (wasLost && state.state === "new") return run(fields);
      if (wasLost && state.state !== "running") reply = state;
      operation = { ...state, state: "running" };
      drawProgress();
    } catch (error) {
      if (error.status >= 400 && error.status < 429) return drawError(error);
      status.textContent = "Waiting for the server…";
      show(working);
    }
  }
  operation = reply;
  drawOutcome();
}

// `begun`: the server's reply with the id of the work.
export function follow(begun) {
  operation = begun;
  if (dialog.open) drawProgress();
  run();
}

async function stop() {
  if (operation.state === "ended") return reload();
  const wasAsking = operation.state === "asking";
  cancel.disabled = true;
  try {
    const state = await post("cancel");
    if (!wasAsking) return; // run() sees the end
    operation = state;
    drawOutcome();
  } catch (error) {
    if (wasAsking) drawError(error);
    cancel.disabled = false;
  }
}

cancel.addEventListener("click", stop);
dialog.addEventListener("cancel", (event) => { event.preventDefault(); stop(); });

result.addEventListener("submit", (event) => {
  event.preventDefault();
  const isAnswer = operation.state === "asking";
  if (isAnswer && !event.submitter.value) return stop();
  drawProgress();
  if (isAnswer) run({ existing: event.submitter.value });
  else post("undo").then(follow, drawError);
});
result.addEventListener("click", (event) => {
  if (!event.target.closest("a")) return;
  event.preventDefault();
  reload();
});
