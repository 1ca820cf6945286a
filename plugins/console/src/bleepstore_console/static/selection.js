// Selects rows of a list with the mouse or the keyboard, and keeps the bar of actions up to date.

import "./deletion.js";
import "./row_menu.js";
import { element } from "./elements.js";
import { toField } from "./field_values.js";
import { tell } from "./notices.js";
import { attempt } from "./requests.js";

const BOXES = "tbody .mark input";
const visible = (selector) => [...document.querySelectorAll(selector)].filter((each) => each.offsetParent);
const boxes = () => visible(`.list ${BOXES}`);
const links = () => visible(".list tbody td:not(.more) > a");
const boxOf = (part) => part?.closest("tr").querySelector(".mark input");
let last;

// Entries of other pages are selected by hidden boxes in `.other-pages`. They last while all rows are selected.
function update(form) {
  const rows = [...form.querySelectorAll(BOXES)], checked = rows.filter((box) => box.checked).length;
  const isAll = checked > 0 && checked === rows.length;
  if (!isAll) form.querySelector(".other-pages")?.remove();
  const others = form.querySelector(".other-pages"), count = checked + (others?.childElementCount ?? 0);
  const total = Number(form.dataset.total);
  Object.assign(form.querySelector(".all"), { hidden: false, checked: isAll, indeterminate: checked > 0 && !isAll });
  Object.assign(form.querySelector(".everything"), {
    hidden: !isAll || !form.dataset.entries || others !== null,
    textContent: total ? `Select all ${total.toLocaleString("en")}` : "Select the whole folder",
  });
  form.querySelector(".count").textContent = count ? `${count.toLocaleString("en")} selected` : "";
  form.querySelector(".selection [data-action=rename]")?.toggleAttribute("hidden", count !== 1);
}

const updateAll = () => document.querySelectorAll("form.files").forEach(update);

function select(selected, checked) {
  for (const box of selected) box.checked = checked;
  updateAll();
}

async function selectEverything(form, button) {
  button.disabled = true;
  try {
    const entries = await attempt("GET", form.dataset.entries);
    const shown = new Set([...form.querySelectorAll(BOXES)].map((box) => box.value));
    const others = element("div", { className: "other-pages", hidden: true });
    for (const [name, values] of Object.entries(entries)) {
      for (const value of values.map(toField).filter((each) => !shown.has(each))) {
        others.append(element("input", { type: "checkbox", name, value, checked: true }));
      }
    }
    form.append(others);
  } catch (error) {
    tell(error.message);
  }
  button.disabled = false;
  update(form);
}

// With Shift, everything from the last clicked row to this one follows it.
function clicked(box, event) {
  const all = boxes(), [from, to] = [all.indexOf(last), all.indexOf(box)].sort((a, b) => a - b);
  select(event.shiftKey && from >= 0 ? all.slice(from, to + 1) : [], box.checked);
  last = box;
}

addEventListener("click", (event) => {
  const { target } = event, form = target.closest("form.files");
  if (target.matches(`.list ${BOXES}`)) {
    clicked(target, event);
  } else if (form && target.matches(".all")) {
    select(form.querySelectorAll(BOXES), target.checked);
  } else if (form && target.matches(".everything")) {
    selectEverything(form, target);
  } else if (form && target.matches("tbody :is(tr, td)")) {
    const box = boxOf(target);
    box.checked = !box.checked;
    clicked(box, event);
  }
});

// In the grid, up and down lead to the nearest tile of the next line.
function neighbour(all, link, key) {
  const step = key === "ArrowDown" || key === "ArrowRight" ? 1 : -1, at = all.indexOf(link);
  if (!link?.closest(".grid") || key === "ArrowLeft" || key === "ArrowRight") return all[Math.max(at + step, 0)] ?? link;
  const place = (each) => each.closest("tr").getBoundingClientRect(), here = place(link);
  const ahead = (step > 0 ? all.slice(at) : all.slice(0, at).reverse()).filter((each) => place(each).top !== here.top);
  const line = ahead.filter((each) => place(each).top === place(ahead[0]).top);
  const distance = (each) => Math.abs(place(each).left - here.left);
  return line.sort((a, b) => distance(a) - distance(b))[0] ?? link;
}

addEventListener("keydown", (event) => {
  const { key, target } = event, row = target.closest?.(".list tbody tr"), isCommand = event.ctrlKey || event.metaKey;
  const isFree = target === document.body || target.id === "main" || target.matches(".all, .selection *");
  if (event.defaultPrevented || event.altKey || document.querySelector(".panel, dialog[open]") || !(row || isFree)) return;
  const isStep = key === "ArrowDown" || key === "ArrowUp" || (key.startsWith("Arrow") && row?.closest(".grid"));
  if (isStep && !isCommand) {
    const link = row?.querySelector("a"), next = neighbour(links(), link, key);
    if (event.shiftKey) select([boxOf(link), boxOf(next)].filter(Boolean), true);
    next?.focus();
  } else if (key === " " && row && target.matches("a") && boxOf(row)) {
    select([boxOf(row)], !boxOf(row).checked);
  } else if (key === "a" && isCommand) {
    select(boxes(), !boxes().every((box) => box.checked));
  } else if (key === "Escape") {
    select(boxes(), false);
  } else if (key === "Delete") {
    visible(".selection [data-action=delete]")[0]?.click();
  } else {
    return;
  }
  event.preventDefault();
});

addEventListener("reset", () => setTimeout(updateAll)); // the boxes change after the event
addEventListener("pageshow", updateAll);
for (const rows of document.querySelectorAll("form.files tbody")) new MutationObserver(updateAll).observe(rows, { childList: true });
updateAll();
