// Before the settings had tabs, an address named a section by its fragment, such as #quota.

function openTabOfFragment() {
  const link = document.getElementById(location.hash.slice(1));
  if (link?.matches(".settings .tabs a")) location.replace(link.href);
}

openTabOfFragment();
addEventListener("hashchange", openTabOfFragment);
