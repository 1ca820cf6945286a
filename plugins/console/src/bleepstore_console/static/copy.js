// Adds a button to each text that people paste elsewhere. data-copy-name tells the buttons apart.

import { copyByButton } from "./clipboard.js";

for (const text of document.querySelectorAll("main :is(pre, dd > code, code[data-copy-name])")) {
  const button = document.createElement("button");
  button.textContent = "Copy";
  if (text.dataset.copyName) {
    button.title = `Copy ${text.dataset.copyName}`;
    button.setAttribute("aria-label", button.title);
  }
  button.addEventListener("click", () => {
    getSelection().selectAllChildren(text); // shows what is copied
    copyByButton(button, text.textContent);
  });
  text.after(button);
}
