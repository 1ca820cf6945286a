// A selection is a list of [field, name]: ["key", the key of an object] or ["folder", a prefix].

import { fromField } from "../field_values.js";

export const parentOf = (key) => key.slice(0, key.slice(0, -1).lastIndexOf("/") + 1);
export const nameOf = (key) => key.slice(parentOf(key).length).replace(/\/$/, "");

export function describe(selection) {
  return selection.length === 1 ? nameOf(selection[0][1]) || "(no name)" : `${selection.length.toLocaleString("en")} items`;
}

export function checkedIn(form) {
  const boxes = form?.querySelectorAll("input:is([name=key], [name=folder]):checked") ?? [];
  return [...boxes].map((box) => [box.name, fromField(box.value)]);
}

// The row that contains the element, or else the selected rows of its form.
export function selectionOf(element) {
  const box = element.closest("tr")?.querySelector("input:is([name=key], [name=folder])");
  return box ? [[box.name, fromField(box.value)]] : checkedIn(element.closest("form"));
}

// Why the selection cannot be moved or copied to a folder of its own bucket; "" if it can.
export function objection(selection, prefix, isCopy) {
  const others = selection.length > 1 ? selection.filter(([, key]) => key !== prefix) : selection;
  if (others.some(([field, key]) => field === "folder" && prefix.startsWith(key))) {
    return `A folder cannot be ${isCopy ? "copied" : "moved"} into itself.`;
  }
  return !isCopy && others.every(([, key]) => parentOf(key) === prefix) ? "The selection is already in this folder." : "";
}
