// Loads the thumbnails of the tiles that are in view or near it. A tile without one keeps its icon.

const AT_ONCE = 4; // Browsers have six connections to a server, and a click must not wait for one.
const wanted = new Set();
let loading = 0;

const observer = new IntersectionObserver((changes) => {
  for (const { target, isIntersecting } of changes) {
    if (isIntersecting) wanted.add(target);
    else wanted.delete(target);
  }
  loadMore();
}, { rootMargin: "300px 0px" });

function loadMore() {
  for (const picture of wanted) {
    if (loading === AT_ONCE) return;
    wanted.delete(picture);
    observer.unobserve(picture);
    load(picture);
  }
}

function load(picture) {
  const image = Object.assign(new Image(), { alt: "", draggable: false });
  const end = () => { loading--; loadMore(); };
  image.onload = () => { picture.replaceChildren(image); end(); };
  image.onerror = end;
  loading++;
  image.src = picture.dataset.thumbnail;
}

for (const picture of document.querySelectorAll("[data-thumbnail]")) observer.observe(picture);
