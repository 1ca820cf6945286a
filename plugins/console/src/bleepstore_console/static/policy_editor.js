// The editor of a policy: line numbers, links to a line, and a copy of the text until it is saved.

const form = document.querySelector(".policy-editor"), text = form.elements.document;
const numbers = form.querySelector(".line-numbers"), unsaved = form.querySelector("#unsaved");

function numberLines() {
  numbers.textContent = text.value.split("\n").map((_, index) => index + 1).join("\n");
  numbers.scrollTop = text.scrollTop;
}

function selectLine(number) {
  const lines = text.value.split("\n");
  const start = lines.slice(0, number - 1).reduce((sum, line) => sum + line.length + 1, 0);
  text.focus();
  text.setSelectionRange(start, start + (lines[number - 1]?.length ?? 0));
  text.scrollTop = Math.max(0, number - 4) * parseFloat(getComputedStyle(text).lineHeight);
}

// The copy belongs to this tab. It survives another page, and the end of the session.
const COPY = `policy ${form.dataset.draft}`, LAST_SENT = "policy sent last";

function offerCopy() {
  if (new URLSearchParams(location.search).has("saved")) {
    sessionStorage.removeItem(sessionStorage.getItem(LAST_SENT));
    sessionStorage.removeItem(LAST_SENT);
  }
  if ("sent" in form.dataset) sessionStorage.setItem(COPY, text.value);
  const copy = sessionStorage.getItem(COPY);
  unsaved.hidden = !copy || copy.trim() === text.value.trim();
  unsaved.querySelector("button").onclick = () => {
    text.value = copy;
    unsaved.hidden = true;
    text.dispatchEvent(new Event("input"));
  };
  text.addEventListener("input", () => sessionStorage.setItem(COPY, text.value));
  form.addEventListener("submit", () => sessionStorage.setItem(LAST_SENT, COPY));
}

numbers.hidden = false;
numberLines();
text.addEventListener("input", numberLines);
text.addEventListener("scroll", () => { numbers.scrollTop = text.scrollTop; });
form.addEventListener("click", (event) => {
  if (!event.target.dataset.line) return;
  event.preventDefault();
  selectLine(Number(event.target.dataset.line));
});
form.querySelector("#example-place")?.addEventListener("keydown", (event) => {
  if (event.key !== "Enter") return;
  event.preventDefault();
  form.querySelector("button[value=example]").click();
});
if (!text.readOnly) offerCopy();
