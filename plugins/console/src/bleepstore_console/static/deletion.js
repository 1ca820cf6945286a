// Deletes a selection or one row. If the server asks first, its question is shown in a dialog.

import { element } from "./elements.js";
import { tell } from "./notices.js";

function post(action, fields) {
  const form = element("form", { method: "post", action, hidden: true });
  for (const [name, value] of fields) form.append(element("input", { type: "hidden", name, value }));
  document.body.append(form);
  form.submit();
}

async function ask(action, fields) {
  const dialog = element("dialog"), request = new AbortController();
  dialog.setAttribute("aria-labelledby", "question");
  dialog.append(element("h2", { id: "question", textContent: "Counting the objects…" }));
  dialog.addEventListener("close", () => { request.abort(); dialog.remove(); });
  document.body.append(dialog);
  dialog.showModal();
  try {
    const reply = await fetch(action, { method: "POST", body: fields, signal: request.signal });
    if (reply.redirected) return location.reload(); // signed out
    const page = new DOMParser().parseFromString(await reply.text(), "text/html");
    const question = page.querySelector(".question");
    if (!question) throw new Error(page.querySelector("main > [role=alert]")?.textContent ?? `The server answered ${reply.status}.`);
    const [heading, cancel] = [question.querySelector("h1"), question.querySelector(".buttons a")];
    heading.replaceWith(element("h2", { id: heading.id, textContent: heading.textContent }));
    cancel.replaceWith(element("button", { type: "button", textContent: "Cancel", onclick: () => dialog.close() }));
    question.addEventListener("submit", () => { question.querySelector(".danger").disabled = true; });
    dialog.replaceChildren(question);
    question.querySelector(".buttons button").focus();
  } catch (error) {
    if (!request.signal.aborted) tell(error.message);
    dialog.close();
  }
}

// Without `row`, the selection of the form is deleted.
export function remove(form, row) {
  const fields = new URLSearchParams(new FormData(form));
  if (row) {
    const box = row.querySelector(".mark input");
    for (const name of ["key", "folder"]) fields.delete(name);
    fields.set(box.name, box.value);
  }
  fields.set("ask", "1");
  if (fields.has("folder") || !form.action.endsWith("/delete")) ask(form.action, fields);
  else post(form.action, fields);
}

addEventListener("submit", (event) => {
  if (!event.submitter?.matches(".selection [data-action=delete]")) return;
  event.preventDefault();
  remove(event.target);
});
