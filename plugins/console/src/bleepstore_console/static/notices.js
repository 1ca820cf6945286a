// The short message after an action. One without Undo disappears after some seconds.

import { element } from "./elements.js";

const SHOWN_FOR = 8_000; // milliseconds
const notices = document.querySelector("#notices");

function expire(notice) {
  if (!notice.querySelector("button:not(.dismiss)")) setTimeout(() => notice.remove(), SHOWN_FOR);
}

// Replaces the last message. `undo`: a function that an Undo button calls.
export function tell(text, undo) {
  const notice = element("div", { className: "notice" });
  const close = element("button", { type: "button", className: "dismiss", textContent: "×" });
  close.setAttribute("aria-label", "Close this message");
  notice.append(element("span", { textContent: text }));
  if (undo) {
    const onclick = () => { notice.remove(); undo(); };
    notice.append(element("button", { type: "button", textContent: "Undo", onclick }));
  }
  notice.append(close);
  notices.replaceChildren(notice);
  expire(notice);
}

export function reloadAndTell(text) {
  sessionStorage.setItem("notice", text);
  location.reload();
}

const waiting = sessionStorage.getItem("notice");
sessionStorage.removeItem("notice");
notices.querySelectorAll(".notice").forEach(expire);
if (waiting) tell(waiting);
notices.addEventListener("click", (event) => event.target.closest(".dismiss")?.closest(".notice").remove());
