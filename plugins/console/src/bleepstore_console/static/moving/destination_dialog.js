// Lets the person walk through buckets and folders, and select the open one as a destination.

import { element } from "../elements.js";
import { attempt } from "../requests.js";
import { createFolder } from "./name_dialog.js";
import { objection } from "./selected.js";

const dialog = document.querySelector("#destination-dialog");
const part = (selector) => dialog.querySelector(selector);
const [path, list, hint, alert] = ["nav", "ul", "[role=status]", "[role=alert]"].map(part);
const [further, create, main] = [".further", ".create", ".main"].map(part);
let request, current, loading = new AbortController();

function link(place, name, icon) {
  const button = element("button", { type: "button", title: name, onclick: () => open(place) });
  if (icon) button.append(element("i", { className: `icon icon-${icon}` }));
  button.append(element("span", { textContent: name }));
  return button;
}

function drawPath({ bucket, prefix }) {
  const names = prefix.split("/").slice(0, -1);
  const links = [link({ bucket: "", prefix: "" }, "All buckets")];
  if (bucket) links.push(link({ bucket, prefix: "" }, bucket));
  names.forEach((name, at) => links.push(link({ bucket, prefix: `${names.slice(0, at + 1).join("/")}/` }, name || "(no name)")));
  links.at(-1).setAttribute("aria-current", "location");
  path.replaceChildren(...links.flatMap((each) => ["/", each]).slice(1));
  part(".destinations").focus(); // the button that was clicked is removed
}

const objectionTo = ({ bucket, prefix }) =>
  bucket === request.start.bucket ? objection(request.selection, prefix, request.verb === "Copy") : "";

function drawPlaces(reply) {
  const isOnlySelected = ({ bucket, prefix }) =>
    bucket === request.start.bucket && request.selection.length === 1 && request.selection[0][1] === prefix;
  for (const place of reply.places) {
    const button = link(place, place.name, place.prefix ? "folder-filled" : "bucket");
    button.disabled = isOnlySelected(place);
    list.appendChild(element("li")).append(button);
  }
  const emptiness = reply.is_unlisted ? "You may not see the content of this folder." : `No ${current.bucket ? "folders" : "buckets"} here.`;
  hint.textContent = list.childElementCount || reply.after ? "" : emptiness;
  Object.assign(further, { hidden: !reply.after, onclick: () => load(reply.after) });
  const refusal = reply.may_write ? objectionTo(current) : "You may not write here.";
  Object.assign(main, { disabled: refusal !== "", title: refusal });
  create.disabled = !reply.may_write;
}

const showError = (error) => Object.assign(alert, { hidden: false, textContent: error.message });

async function load(after) {
  loading.abort();
  loading = new AbortController();
  const { signal } = loading;
  further.hidden = alert.hidden = true;
  hint.textContent = "Loading…";
  try {
    drawPlaces(await attempt("GET", `/destinations?${new URLSearchParams({ ...current, after })}`, { signal }));
  } catch (error) {
    if (signal.aborted) return;
    hint.textContent = "";
    showError(error);
  }
}

function open({ bucket, prefix }) {
  current = { bucket, prefix };
  main.disabled = create.disabled = true;
  list.replaceChildren();
  drawPath(current);
  load("");
}

create.addEventListener("click", () => createFolder(current, { quiet: 1 }, (prefix) => open({ ...current, prefix })));

main.addEventListener("click", async () => {
  main.disabled = true;
  try {
    await request.accept(current);
    dialog.close();
  } catch (error) {
    showError(error);
    main.disabled = false;
  }
});

// `wanted`: title, verb, start, selection, and accept(destination). If that fails, the dialog shows the reason.
export function pickDestination(wanted) {
  request = wanted;
  part("h2").textContent = wanted.title;
  main.textContent = `${wanted.verb} here`;
  dialog.showModal();
  open(wanted.start);
}
