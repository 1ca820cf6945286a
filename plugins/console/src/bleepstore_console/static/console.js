// On every page.

import "./notices.js";

// A narrow screen begins with the menu closed. A wide one has no button to open it.
const narrow = matchMedia("(max-width: 640px)");
const fit = () => document.querySelector(".menu")?.toggleAttribute("open", !narrow.matches);
fit();
narrow.addEventListener("change", fit);
addEventListener("keydown", (event) => {
  const menu = document.querySelector(".menu[open]");
  if (event.key !== "Escape" || !narrow.matches || !menu) return;
  menu.open = false;
  menu.querySelector("summary").focus();
});

// A long list of buckets scrolls to the open one.
const openBucket = document.querySelector(".side .buckets [aria-current]");
if (openBucket) {
  const list = openBucket.closest(".buckets");
  const hidden = openBucket.getBoundingClientRect().bottom - list.getBoundingClientRect().bottom;
  if (hidden > 0) list.scrollTop += hidden + list.clientHeight / 2;
}

// An open pop-up closes when the person clicks elsewhere or presses Escape.
const close = (kept) => document.querySelectorAll(".pop[open]").forEach((one) => one === kept || one.removeAttribute("open"));
addEventListener("click", (event) => close(event.target.closest(".pop")));
addEventListener("keydown", (event) => event.key === "Escape" && close());
