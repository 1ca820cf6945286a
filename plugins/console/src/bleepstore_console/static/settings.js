// Before the settings had tabs, an address named a section by its fragment, such as #quota.

function openTabOfFragment() {
  const link = document.getElementById(location.hash.slice(1));
  if (link?.matches(".settings .tabs a")) location.replace(link.href);
}

openTabOfFragment();
addEventListener("hashchange", openTabOfFragment);

// On a narrow screen the tabs are one row, which scrolls to the open tab.
function showOpenTab() {
  const tab = document.querySelector(".settings .tabs [aria-current]");
  if (!tab) return;
  const { left, width } = tab.getBoundingClientRect(), row = tab.parentElement;
  row.scrollLeft += left + width / 2 - row.getBoundingClientRect().left - row.clientWidth / 2;
}

showOpenTab();
matchMedia("(max-width: 1050px)").addEventListener("change", showOpenTab);
