// Shows the list of backups when the server has read it. A reload would lose what the person has typed.

import { attempt } from "./requests.js";

const list = document.querySelector("#backup-list");

try {
  while (list?.querySelector("[data-waiting]")) list.innerHTML = (await attempt("GET", "/backups/list")).html;
  if (list && !list.querySelector("table")) {
    document.querySelector("#unconfirmed")?.removeAttribute("hidden");
    document.querySelector("#no-faults")?.remove();
  }
} catch (failure) {
  list.querySelector("[data-waiting]").textContent = `${failure.message} Load the page again to see the list.`;
}
