// Creates a link without leaving the page, and copies it.

import { copy } from "./clipboard.js";
import { element } from "./elements.js";
import { tell } from "./notices.js";
import { attempt } from "./requests.js";

const form = document.querySelector("form.share"), output = form?.querySelector("output");

function show(...parts) {
  output.hidden = false;
  output.replaceChildren(...parts);
}

form?.addEventListener("submit", async (event) => {
  event.preventDefault();
  try {
    const answer = await attempt("POST", form.action, { body: new URLSearchParams(new FormData(form)) });
    const field = element("input", { className: "link", readOnly: true, value: answer.link, ariaLabel: "Link" });
    const text = element("p"), until = element("p", { className: "hint" });
    until.textContent = `It is valid until ${answer.until_text}. ${answer.warning}`;
    show(text, field, until, element("p", { className: "hint", textContent: answer.note }));
    const isCopied = await copy(answer.link);
    text.textContent = isCopied ? "The link is copied." : "Copy the link:";
    tell(isCopied ? "Created the link and copied it." : "Created the link.");
  } catch (error) {
    show(`No link was created: ${error.message}`);
  }
});
