// Keeps the page current by fetching it again and merging the differences. All content is rendered by the server.
"use strict";

(() => {
  const REFRESH_MS = 2000;
  const TIMEOUT_MS = 15000;
  const TYPING_MS = 150;
  const byId = (id) => document.getElementById(id);
  const isLive = "live" in document.body.dataset;
  let paused = false;
  let timer;
  let latest = 0;

  const callbacks = {
    beforeNodeMorphed(current, next) {
      if (!current.dataset?.chart) return true;
      current.dataset.chart = next.dataset.chart; // its children belong to uPlot
      current.ariaLabel = next.ariaLabel;
      return false;
    },
    beforeAttributeUpdated: (name) => name !== "open",
  };

  function showOffline(text) {
    if (byId("offline").textContent !== text) byId("offline").textContent = text;
    byId("offline").hidden = !text;
    document.body.classList.toggle("stale", Boolean(text));
  }

  async function fetchPage() {
    let response, text;
    try {
      response = await fetch(location.href, { signal: AbortSignal.timeout(TIMEOUT_MS) });
      text = await response.text();
    } catch {
      return { problem: "The console is not responding, so this page is outdated. Check that its command is running." };
    }
    const page = new DOMParser().parseFromString(text, "text/html").getElementById("page");
    if (page) return { page };
    return { problem: response.status === 401 ? text : `The console failed (HTTP ${response.status}). See its log.` };
  }

  async function refresh() {
    clearTimeout(timer);
    const request = ++latest;
    const { page, problem } = await fetchPage();
    if (request !== latest) return;
    schedule();
    showOffline(problem ?? "");
    if (!page) return;
    const focused = document.activeElement;
    const href = focused.matches("a:not([data-update])") && focused.getAttribute("href");
    // Idiomorph skips all children of the focused element with this option, so it is only for text fields.
    Idiomorph.morph(byId("page"), page, { ignoreActiveValue: focused.matches("input, textarea"), callbacks });
    if (href) keepFocusOn(href);
    Charts.draw();
  }

  // An update can refill the focused link with another target, which Enter would then open.
  function keepFocusOn(href) {
    if (document.activeElement.getAttribute("href") === href) return;
    document.activeElement.blur();
    byId("main").querySelector(`a[href="${CSS.escape(href)}"]`)?.focus({ preventScroll: true });
  }

  function schedule() {
    clearTimeout(timer);
    if (!isLive) return;
    timer = setTimeout(() => (paused || document.hidden || String(getSelection()) ? schedule() : refresh()), REFRESH_MS);
  }

  function navigate(url, delay = 0) {
    history.replaceState(null, "", url);
    latest++;
    clearTimeout(timer);
    timer = setTimeout(refresh, delay);
  }

  document.addEventListener("input", ({ target }) => {
    // The count was for the former values.
    if (target.closest("#selection")) byId("counted")?.remove();
    const table = target.form?.dataset.filter;
    if (!table) return;
    const url = new URL(location.href);
    url.searchParams.set(target.name, target.value);
    url.searchParams.delete(`${table}.page`);
    navigate(url, TYPING_MS);
  });

  document.addEventListener("submit", (event) => {
    if (event.target.dataset.filter) event.preventDefault();
    if (event.target.method !== "post") return;
    event.preventDefault();
    // A double click must not publish twice.
    if (!event.target.ariaBusy) post(event.target);
  });

  // Checks first that the console would accept the form, because an error page would lose what was typed.
  async function post(form) {
    form.ariaBusy = "true";
    const limit = Number(document.body.dataset.maxFormBytes);
    const isTooLarge = String(new URLSearchParams(new FormData(form))).length > limit;
    const { page, problem } = isTooLarge
      ? { problem: `The form is larger than the limit of ${limit / 2 ** 20} MiB. Use the command line.` }
      : await fetchPage();
    if (!page) {
      form.ariaBusy = null;
      showOffline(`Nothing was sent. ${problem}`);
      byId("offline").scrollIntoView();
      return;
    }
    // The user may have signed in again in another tab.
    form.elements.csrf.value = page.querySelector("[name=csrf]")?.value ?? form.elements.csrf.value;
    form.submit();
  }

  document.addEventListener("selectionchange", () => {
    byId("selected").hidden = !(isLive && String(getSelection()));
  });

  window.addEventListener("pageshow", () => {
    for (const form of document.forms) form.ariaBusy = null;
  });

  document.addEventListener("click", (event) => {
    const link = event.target.closest("a[data-update][href]");
    if (!link || event.ctrlKey || event.metaKey || event.shiftKey) return;
    event.preventDefault();
    navigate(link.href);
  });

  document.addEventListener("keydown", (event) => {
    if (event.key !== "/" || event.ctrlKey || event.metaKey || event.target.matches("input, textarea, select")) return;
    event.preventDefault();
    byId("find").focus();
  });

  byId("pause").hidden = !isLive;
  byId("pause").addEventListener("click", () => {
    paused = !paused;
    byId("pause").ariaPressed = String(paused);
  });

  const THEMES = ["auto", "light", "dark"];
  function setTheme(theme) {
    document.documentElement.dataset.theme = theme;
    byId("theme").textContent = `Theme: ${theme}`;
    Charts.draw();
  }
  byId("theme").hidden = false;
  byId("theme").addEventListener("click", () => {
    const theme = THEMES[(THEMES.indexOf(document.documentElement.dataset.theme) + 1) % THEMES.length];
    localStorage.setItem("theme", theme);
    setTheme(theme);
  });

  document.querySelector("nav").scrollLeft = (document.querySelector("nav [aria-current]")?.offsetLeft ?? 0) - 60;
  setTheme(localStorage.getItem("theme") ?? "auto");
  schedule();
})();
