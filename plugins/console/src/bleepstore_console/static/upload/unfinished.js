// Shows the unfinished uploads of a folder. They continue when the person selects the same file again.

import { dataOf } from "../field_values.js";

export async function showUnfinished(folder, upload) {
  const { bucket, prefix } = dataOf(folder);
  const reply = await fetch(`/buckets/${encodeURIComponent(bucket)}/uploads?${new URLSearchParams({ prefix, part: 1 })}`);
  if (!reply.ok || reply.redirected) return;
  const section = new DOMParser().parseFromString(await reply.text(), "text/html").querySelector(".unfinished");
  if (!section) return;
  for (const row of section.querySelectorAll("li")) {
    const label = row.querySelector("label"), input = row.querySelector("input");
    label.hidden = false;
    input.addEventListener("change", () => {
      const [file] = input.files, { key, size, modified } = dataOf(row);
      if (file.size === Number(size) && file.lastModified === Number(modified)) upload([{ key, path: key, file }]);
      else row.querySelector(".hint").textContent = "This is another file, or it was changed: its size or its date is different.";
      input.value = "";
    });
  }
  folder.querySelector(".creating").before(document.adoptNode(section));
}
