// In a large folder, the search for deleted objects takes several requests. This adds their rows to the page.

const MAX_ROWS = 200;
const rows = document.querySelector(".deleted tbody");

async function continueSearch() {
  for (let next; (next = document.querySelector(".pages .searching")) && rows.childElementCount < MAX_ROWS; ) {
    const status = document.querySelector(".pages [role=status]");
    status.textContent = "Searching…";
    const reply = await fetch(next.href).catch(() => null);
    const page = reply?.ok && new DOMParser().parseFromString(await reply.text(), "text/html").querySelector(".deleted");
    if (!page) {
      status.textContent = "The search has stopped.";
      return;
    }
    rows.append(...page.querySelectorAll("tbody tr"));
    document.querySelector(".pages").replaceWith(page.querySelector(".pages"));
  }
}

continueSearch();
