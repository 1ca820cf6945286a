// The menu of a row. All rows share one element, which is moved into the row, so its buttons find that row.

import { remove } from "./deletion.js";
import { dataOf } from "./field_values.js";

const MARGIN = 8; // pixels to the edge of the window
const menu = document.querySelector("#row-menu");
const items = () => [...menu.children].filter((item) => !item.hidden);
let opener;

function setLinks(row) {
  const { key, folder } = dataOf(row), bucket = encodeURIComponent(row.closest("form").dataset.bucket);
  const address = (path, query) => `/buckets/${bucket}/${path}?${new URLSearchParams(query)}`;
  const links = {
    open: row.querySelector(".name a").href,
    download: folder ? address("archive", { prefix: folder }) : address("file", { key, download: 1 }),
    versions: folder ? "" : address("versions", { key }),
  };
  for (const link of menu.querySelectorAll("a")) {
    const href = links[link.dataset.action];
    Object.assign(link, { href, hidden: !href });
  }
}

// `point`: of a right click. Otherwise the menu is below the row's button, or above it if there is no room.
function open(row, point) {
  close();
  opener = row.querySelector(".more > button");
  opener.setAttribute("aria-expanded", "true");
  opener.after(menu);
  setLinks(row);
  menu.hidden = false;
  const button = opener.getBoundingClientRect(), { width, height } = menu.getBoundingClientRect();
  const left = point?.x ?? button.right - width, below = point?.y ?? button.bottom;
  const top = below + height + MARGIN > innerHeight ? (point?.y ?? button.top) - height : below;
  menu.style.left = `${Math.max(MARGIN, Math.min(left, document.documentElement.clientWidth - width - MARGIN))}px`;
  menu.style.top = `${Math.max(MARGIN, top)}px`;
  items()[0].focus({ preventScroll: true });
}

function close() {
  if (!opener) return;
  if (menu.contains(document.activeElement)) opener.focus({ preventScroll: true });
  opener.setAttribute("aria-expanded", "false");
  menu.hidden = true;
  opener = undefined;
}

// Before other listeners, so that a dialog that they open returns the focus to the row.
addEventListener("click", (event) => {
  const button = event.target.closest(".files .more > button"), row = event.target.closest("tr");
  if (button && button !== opener) return open(row);
  close();
  if (event.target.closest("#row-menu [data-action=delete]")) remove(row.closest("form"), row);
}, true);

// Shift with a right click shows the menu of the browser. A long touch is left to dragging.
addEventListener("contextmenu", (event) => {
  const row = event.target.closest(".files tbody tr");
  if (!menu || !row || event.shiftKey || event.pointerType === "touch" || menu.contains(event.target)) return;
  event.preventDefault();
  open(row, event.button === 2 ? { x: event.clientX, y: event.clientY } : undefined);
});

addEventListener("keydown", (event) => {
  if (!opener) return;
  const step = { ArrowDown: 1, ArrowUp: -1 }[event.key], all = items();
  if (step) all.at((all.indexOf(document.activeElement) + step) % all.length).focus();
  else if (event.key === "Escape" || event.key === "Tab") close();
  if (!step && event.key !== "Escape") return;
  event.preventDefault();
  event.stopImmediatePropagation();
}, true);

for (const name of ["wheel", "touchmove", "dragstart"]) addEventListener(name, close, { passive: true });
