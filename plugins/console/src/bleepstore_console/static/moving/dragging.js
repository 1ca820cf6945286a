// Rows can be dragged onto a folder, a part of the path, or a bucket at the left. With Ctrl or Alt they are copied.
//
// Authority: https://html.spec.whatwg.org/multipage/dnd.html

import { element } from "../elements.js";
import { checkedIn, describe, objection, selectionOf } from "./selected.js";

const ROW = ".files tbody tr";
const TARGET = '.files tr[data-folder], .path a, .side a[href^="/buckets/"]';
const TYPE = "application/x-bleepstore-selection";
let selection, marked;

function placeOf(target) {
  const address = new URL((target.querySelector(".name a") ?? target).href);
  return { bucket: decodeURIComponent(address.pathname.split("/")[2]), prefix: address.searchParams.get("prefix") ?? "" };
}

function mark(target) {
  if (marked !== target) marked?.classList.remove("drop-target");
  target?.classList.add("drop-target");
  marked = target;
}

function start(event, row, mayMove) {
  const isSelected = row.querySelector(".mark input").checked;
  selection = isSelected ? checkedIn(row.closest("form")) : selectionOf(row);
  const label = element("div", { className: "drag-label", textContent: describe(selection) });
  document.body.append(label);
  event.dataTransfer.clearData();
  event.dataTransfer.setData(TYPE, "rows");
  event.dataTransfer.setDragImage(label, 0, 0);
  event.dataTransfer.effectAllowed = mayMove ? "copyMove" : "copy";
  setTimeout(() => label.remove()); // the browser has taken its picture
}

// `dropped(action, selection, destination)`
export function watchDrags(bucket, mayMove, dropped) {
  // What a drop at this event would do, if anything.
  function intention(event) {
    const target = event.target.closest?.(TARGET), isCopy = event.ctrlKey || event.altKey || !mayMove;
    if (!target) return undefined;
    const place = placeOf(target);
    if (place.bucket === bucket && objection(selection, place.prefix, isCopy)) return undefined;
    return { target, place, action: isCopy ? "copy" : "move" };
  }

  // These run first, and hide the drag from the drop zone of uploads.
  const listen = (name, handle) => addEventListener(name, (event) => {
    if (!selection || !event.dataTransfer.types.includes(TYPE)) return;
    event.stopImmediatePropagation();
    const intended = intention(event);
    mark(name === "drop" ? undefined : intended?.target);
    if (intended || name === "drop") event.preventDefault();
    if (intended) handle(event, intended);
  }, true);
  for (const name of ["dragenter", "dragover"]) listen(name, (event, { action }) => { event.dataTransfer.dropEffect = action; });
  listen("drop", (_, { action, place }) => dropped(action, selection, place));

  // Rows arrive while a search runs, so each becomes draggable when it is pressed. A dragged picture would be a file.
  addEventListener("pointerdown", (event) => {
    const row = event.target.closest(ROW);
    if (!row) return;
    row.draggable = true;
    for (const picture of row.querySelectorAll("img")) picture.draggable = false;
  });
  addEventListener("dragstart", (event) => {
    const row = event.target.closest?.(ROW);
    if (row) start(event, row, mayMove);
  });
  addEventListener("dragend", () => { selection = undefined; mark(undefined); });
}
