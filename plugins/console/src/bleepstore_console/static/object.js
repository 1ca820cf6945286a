// One object, in the panel or in the whole window: keys, swipes and copy buttons.

import { copy } from "./clipboard.js";
import { tell } from "./notices.js";

const MIN_SWIPE = 60; // pixels
const panel = document.querySelector(".panel"), view = panel ?? document.querySelector(".viewer");
// In the whole window, the keys for up and down scroll the content.
const steps = {
  ArrowLeft: "previous",
  ArrowRight: "next",
  ...(panel ? { Escape: "close", ArrowUp: "previous", ArrowDown: "next" } : { Escape: "back" }),
};
const keepsKeys = "input, select, textarea, video, audio, iframe, [tabindex='0']";

// Returns whether the page has a link for this step.
function follow(step) {
  const link = view.isConnected && view.querySelector(`[data-step="${step}"]`);
  if (link) link.click();
  return Boolean(link);
}

// The next Tab leads to the actions of the object, and not to the first bucket of the menu.
panel?.focus({ preventScroll: true });
document.querySelector("tr.open")?.scrollIntoView({ block: "nearest" });

// Before other listeners: they close an open menu, and then Escape should not close the panel too.
addEventListener("keydown", (event) => {
  if (event.altKey || event.ctrlKey || event.metaKey || event.shiftKey) return;
  if (document.querySelector(".pop[open], dialog[open], .more [aria-expanded=true]")) return;
  if (event.key !== "Escape" && event.target.closest(keepsKeys)) return;
  if (event.key === "Escape" && event.target.matches("input, textarea")) return event.target.blur();
  if (follow(steps[event.key])) event.preventDefault();
}, true);

// A swipe leads to the neighbour, unless the finger zooms, or moves content that scrolls sideways.
let swipeStart;
const preview = view.querySelector(".preview");
preview.addEventListener("touchstart", ({ touches, target }) => {
  const isFree = touches.length === 1 && visualViewport.scale < 1.05 && !target.closest(".cells, .markdown :is(pre, table), video, audio");
  swipeStart = isFree ? { x: touches[0].clientX, y: touches[0].clientY } : undefined;
}, { passive: true });
preview.addEventListener("touchend", ({ changedTouches: [end] }) => {
  if (!swipeStart || !getSelection().isCollapsed) return;
  const right = end.clientX - swipeStart.x, down = end.clientY - swipeStart.y;
  if (Math.abs(right) > Math.max(MIN_SWIPE, 2 * Math.abs(down))) follow(right > 0 ? "previous" : "next");
});

const picture = preview.querySelector(":scope > img, :scope > a > img");
picture?.decode().catch(() => {
  if (picture.naturalWidth) return; // browsers also refuse to decode large pictures in advance
  (picture.closest("a") ?? picture).hidden = true;
  preview.querySelector(".damaged").hidden = false;
});

// Enter runs the query, and Shift+Enter begins a new line.
view.querySelector(".query textarea")?.addEventListener("keydown", (event) => {
  if (event.key !== "Enter" || event.shiftKey || event.isComposing) return;
  event.preventDefault();
  view.querySelector(".query .run").click();
});

// Closing keeps the list where it is.
panel?.querySelector("[data-step=close]").addEventListener("click", (event) => {
  if (event.ctrlKey || event.metaKey || event.shiftKey) return;
  event.preventDefault();
  history.pushState(null, "", event.currentTarget.href);
  panel.remove();
  const row = document.querySelector("tr.open");
  row?.classList.remove("open");
  row?.querySelector("a").focus();
});

// A link to a heading of a document also causes this event.
const shownQuery = location.search;
addEventListener("popstate", () => {
  if (!view.isConnected || location.search !== shownQuery) location.reload();
});

for (const button of view.querySelectorAll("[data-copy]")) {
  button.hidden = false;
  button.addEventListener("click", async () => {
    tell((await copy(button.dataset.copy)) ? button.dataset.message : "The browser did not allow copying.");
  });
}
