// On a narrow screen the tabs are one row, which scrolls to the open tab.
function showOpenTab() {
  const tab = document.querySelector(".settings .tabs [aria-current]");
  if (!tab) return;
  const { left, width } = tab.getBoundingClientRect(), row = tab.parentElement;
  row.scrollLeft += left + width / 2 - row.getBoundingClientRect().left - row.clientWidth / 2;
}

showOpenTab();
matchMedia("(max-width: 1050px)").addEventListener("change", showOpenTab);
