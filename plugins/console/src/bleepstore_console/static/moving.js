// New folder, rename, move and copy: for the buttons with data-action, for F2, and for rows that are dragged.

import { dataOf, formBody } from "./field_values.js";
import { pickDestination } from "./moving/destination_dialog.js";
import { watchDrags } from "./moving/dragging.js";
import { askName, createFolder } from "./moving/name_dialog.js";
import { follow } from "./moving/operation.js";
import { describe, nameOf, selectionOf } from "./moving/selected.js";
import { tell } from "./notices.js";
import { attempt } from "./requests.js";

const root = document.querySelector("#moving");
const { bucket, prefix } = dataOf(root);
const showError = (error) => tell(error.message);

// Resolves when the server has accepted the selection. The work then has a dialog of its own.
async function begin(selection, fields) {
  const body = formBody([["prefix", prefix], ...Object.entries(fields), ...selection]);
  follow(await attempt("POST", `/buckets/${encodeURIComponent(bucket)}/moves`, { body }));
}

const transfer = (action, selection, to) => begin(selection, { action, to: `${to.bucket}/${to.prefix}` });

function rename(selection) {
  if (selection.length !== 1) return;
  const [[field, key]] = selection, old = nameOf(key);
  const save = (name) => name === old || begin(selection, { action: "rename", name });
  askName({ title: `Rename ${old}`, button: "Rename", name: old, hasExtension: field === "key", save });
}

function pick(action, verb, selection) {
  const accept = (destination) => transfer(action, selection, destination);
  pickDestination({ title: `${verb} ${describe(selection)} to…`, verb, start: { bucket, prefix }, selection, accept });
}

const actions = {
  "new-folder": () => createFolder({ bucket, prefix }, {}, () => location.reload()),
  rename,
  move: (selection) => pick("move", "Move", selection),
  copy: (selection) => pick("copy", "Copy", selection),
};

addEventListener("click", (event) => {
  event.target.closest("#moving .dismiss")?.closest("dialog").close();
  const button = event.target.closest("button[data-action]"), action = actions[button?.dataset.action];
  if (!action) return;
  event.preventDefault(); // without scripts, the button leads to a page
  const selection = selectionOf(button);
  if (selection.length || action === actions["new-folder"]) action(selection);
});

addEventListener("keydown", (event) => {
  const row = event.target.closest?.(".files tbody tr");
  if (event.key === "F2" && row && document.querySelector("[data-action=rename]")) rename(selectionOf(row));
});

// Undo in the message after a move gets a progress, too.
addEventListener("submit", (event) => {
  const path = event.target.getAttribute("action");
  if (!event.target.closest("#notices") || !path.startsWith("/moves/")) return;
  event.preventDefault();
  event.target.closest(".notice").remove();
  attempt("POST", path).then(follow, showError);
});

watchDrags(bucket, "mayMove" in root.dataset, (action, selection, to) => transfer(action, selection, to).catch(showError));
