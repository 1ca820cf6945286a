// The question about files whose names are taken.

import { element } from "../elements.js";
import { files } from "./progress.js";

const MAX_NAMED = 100;

// Returns "replace", "keep-both" or "skip".
export function askAboutExisting(dialog, items) {
  const [first] = items, isOne = items.length === 1;
  dialog.querySelector("h2").textContent = `Replace ${isOne ? first.path : files(items.length)}?`;
  dialog.querySelector("p").textContent = `This folder already has ${isOne ? "a file with this name." : "files with these names:"}`;
  const names = items.slice(0, MAX_NAMED).map((item) => item.path);
  if (items.length > MAX_NAMED) names.push(`and ${(items.length - MAX_NAMED).toLocaleString("en")} more`);
  const list = dialog.querySelector("ul");
  list.replaceChildren(...names.map((textContent) => element("li", { textContent })));
  list.hidden = isOne;
  dialog.returnValue = "skip"; // also after Escape
  dialog.showModal();
  return new Promise((resolve) => dialog.addEventListener("close", () => resolve(dialog.returnValue || "skip"), { once: true }));
}
