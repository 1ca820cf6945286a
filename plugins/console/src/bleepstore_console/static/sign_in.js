// Gives the browser the second secret of a session before the keys are sent: see browser_secret.py.
// It is not a module, so that it runs before a form can be sent.

const USER = "bleepstore-console";
const address = `${location.origin}/sign-in`; // without a user and a password that the address of the page may have

function hasSecret(query = "", ...credentials) {
  return new Promise((resolve, reject) => {
    const request = new XMLHttpRequest();
    request.open("PUT", address + query, true, ...credentials);
    request.onload = () => resolve(request.status === 204);
    request.onerror = reject;
    request.send();
  });
}

// A proxy may use or remove the header. The browser would then show its dialog for passwords.
async function headerArrives() {
  const headers = { Authorization: `Basic ${btoa(`${USER}:`)}` };
  const reply = await fetch(address, { method: "PUT", headers, credentials: "omit", redirect: "manual" });
  return reply.status === 204;
}

async function keepSecret() {
  if ((await hasSecret()) || !(await headerArrives())) return;
  const password = crypto.getRandomValues(new Uint32Array(8)).join("-");
  if (!(await hasSecret("?ask", USER, password))) throw new Error("The console did not get the secret.");
}

addEventListener("submit", async (event) => {
  const form = event.target;
  event.preventDefault();
  try {
    await keepSecret();
  } catch {
    document.querySelector("#unanswered").hidden = false;
    return;
  }
  form.action = address + new URL(form.action).search;
  form.submit();
});
