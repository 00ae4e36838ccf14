// Explains why the web UI does not start if the broker refuses its scripts.
// This file is not a module, because browsers send the header Origin for a module, and the broker would refuse it, too.

addEventListener(
  "error",
  async event => {
    if (!(event.target instanceof HTMLScriptElement)) return;
    // A POST has the same Origin as a module. It changes nothing here, and gets 405 if the broker accepts the origin.
    const isRefused = await fetch("healthz", {method: "POST"})
      .then(async answer => (await answer.json()).code === "foreign_origin")
      .catch(() => false);
    document
      .getElementById("state")
      ?.replaceChildren(isRefused ? "Refused" : "A script did not load. Reload the page.");
    document.getElementById("state")?.classList.add("bad");
    if (!isRefused) return;
    document.querySelector("header nav")?.remove();
    document.getElementById("refused-line")?.append(location.hostname);
    document.getElementById("unknown-name")?.removeAttribute("hidden");
  },
  {capture: true},
);
