// Asks for the name of a new folder, or for a new name.

import { formBody } from "../field_values.js";
import { attempt } from "../requests.js";

const dialog = document.querySelector("#name-dialog");
const [form, heading, input, alert, main] = ["form", "h2", "input", "[role=alert]", ".main"].map((part) => dialog.querySelector(part));

// If `save(name)` fails, the dialog stays open and shows the reason.
export function askName({ title, button, name = "", hasExtension = false, save }) {
  heading.textContent = title;
  main.textContent = button;
  input.value = name;
  alert.hidden = true;
  form.onsubmit = async (event) => {
    event.preventDefault();
    main.disabled = true;
    try {
      await save(input.value);
      dialog.close();
    } catch (error) {
      Object.assign(alert, { hidden: false, textContent: error.message });
      input.focus();
    }
    main.disabled = false;
  };
  dialog.showModal();
  const dot = hasExtension ? name.lastIndexOf(".") : -1;
  input.setSelectionRange(0, dot > 0 ? dot : name.length);
}

// `created` gets the prefix of the new folder.
export function createFolder({ bucket, prefix }, fields, created) {
  async function save(name) {
    const body = formBody(Object.entries({ ...fields, prefix, name }));
    created((await attempt("POST", `/buckets/${encodeURIComponent(bucket)}/new-folder`, { body })).prefix);
  }
  askName({ title: "New folder", button: "Create", save });
}
