// @ts-check
// Keeps a page current, and runs its few buttons. Every page also works without this script.
"use strict";

const RETRY_MS = 2000;
const COPIED_MS = 1500;
const REQUEST_TIMEOUT_MS = 30000;

let isPaused = false;

/**
 * Makes a node equal to a new one. Nodes that stay the same are kept, and with them the focus, the selection and the
 * scroll position. Forms and the open state of details belong to the user.
 * @param {ChildNode} node
 * @param {ChildNode} wanted
 */
function patch(node, wanted) {
  if (node.nodeName !== wanted.nodeName) {
    node.replaceWith(wanted);
  } else if (!(node instanceof Element && wanted instanceof Element)) {
    if (node.nodeValue !== wanted.nodeValue) node.nodeValue = wanted.nodeValue;
  } else if (node.nodeName !== "FORM" && !node.isEqualNode(wanted)) {
    for (const name of new Set([...node.getAttributeNames(), ...wanted.getAttributeNames()])) {
      const value = wanted.getAttribute(name);
      if (name === "open" || value === node.getAttribute(name)) continue;
      if (value === null) node.removeAttribute(name);
      else node.setAttribute(name, value);
    }
    patchChildren(node, wanted);
  }
}

/**
 * Matches children by their IDs where they have one, and otherwise by their order.
 * @param {Element} parent
 * @param {Element} wanted
 */
function patchChildren(parent, wanted) {
  /** @param {Node} node */
  const keyOf = (node) => `${node.nodeName}#${node instanceof Element ? node.getAttribute("id") : ""}`;
  const wantedKeys = new Set([...wanted.childNodes].map(keyOf));
  for (const child of [...parent.childNodes]) {
    if (!wantedKeys.has(keyOf(child))) child.remove();
  }
  let next = parent.firstChild;
  for (const child of [...wanted.childNodes]) {
    // Whitespace between the elements must not hide a match.
    while (next instanceof Text && !(child instanceof Text)) {
      const text = next;
      next = next.nextSibling;
      text.remove();
    }
    if (next && keyOf(next) === keyOf(child)) {
      const current = next;
      next = next.nextSibling;
      patch(current, child);
    } else {
      parent.insertBefore(child, next);
    }
  }
  while (next) {
    const extra = next;
    next = next.nextSibling;
    extra.remove();
  }
}

/**
 * Loads the page again and applies the difference.
 * @param {HTMLElement} content
 */
async function refresh(content) {
  const response = await fetch(location.href, {
    headers: { "Millrace-Refresh": "1" },
    signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS),
  });
  if (response.status === 401) return location.reload();
  const fresh = new DOMParser().parseFromString(await response.text(), "text/html").getElementById("content");
  if (!fresh) throw new Error(`unexpected response ${response.status}`);
  if (!isPaused) patch(content, fresh);
}

/**
 * Refreshes the content for as long as the server asks for it.
 * @param {HTMLElement} content
 */
async function keepCurrent(content) {
  let hasFailed = false;
  while (content.dataset.refresh) {
    showElement("pause", true);
    await new Promise((resolve) => setTimeout(resolve, hasFailed ? RETRY_MS : Number(content.dataset.refresh)));
    if (isPaused || document.hidden) continue;
    hasFailed = await refresh(content).then(() => false, () => true);
    showElement("offline", hasFailed);
  }
  showElement("pause", false);
}

/**
 * @param {string} id
 * @param {boolean} isShown
 */
function showElement(id, isShown) {
  document.getElementById(id)?.toggleAttribute("hidden", !isShown);
}

function toggleTheme() {
  const root = document.documentElement;
  const isDark = root.dataset.theme ? root.dataset.theme === "dark" : matchMedia("(prefers-color-scheme: dark)").matches;
  root.dataset.theme = isDark ? "light" : "dark";
  localStorage.setItem("theme", root.dataset.theme);
}

/**
 * Copies the text before a button, or that at its address. A page shows only the start of a large record.
 * @param {HTMLButtonElement} button
 */
async function copy(button) {
  if (!button.dataset.copy) return navigator.clipboard.writeText(button.previousElementSibling?.textContent ?? "");
  const text = fetch(button.dataset.copy).then(async (response) => {
    if (!response.ok) throw new Error(`unexpected response ${response.status}`);
    return new Blob([await response.blob()], { type: "text/plain" });
  });
  // Safari allows a write only during the click, so the clipboard gets the promise.
  await navigator.clipboard.write([new ClipboardItem({ "text/plain": text })]);
}

/** Suggests the time zones that the browser knows, its own first. */
function suggestTimeZones() {
  const field = document.querySelector("input[name=zone]");
  if (!field) return;
  const zones = new Set([Intl.DateTimeFormat().resolvedOptions().timeZone, "UTC", ...Intl.supportedValuesOf("timeZone")]);
  const list = Object.assign(document.createElement("datalist"), { id: "zones" });
  list.append(...[...zones].map((zone) => new Option(zone)));
  field.after(list);
  field.setAttribute("list", list.id);
}

/** @param {HTMLButtonElement} button */
async function onButton(button) {
  if (button.id === "theme") {
    toggleTheme();
  } else if (button.id === "pause") {
    isPaused = !isPaused;
    button.textContent = isPaused ? "Paused" : "Live";
    button.setAttribute("aria-pressed", String(isPaused));
  } else if ("copy" in button.dataset) {
    const label = button.textContent;
    button.disabled = true;
    button.textContent = await copy(button).then(() => "Copied", () => "Not copied");
    setTimeout(() => Object.assign(button, { textContent: label, disabled: false }), COPIED_MS);
  }
}

document.addEventListener("click", ({ target }) => {
  if (target instanceof HTMLButtonElement) void onButton(target);
});

document.addEventListener("keydown", (event) => {
  const search = document.querySelector("form.get input:not([type=hidden])");
  const isTyping = event.target instanceof Element && event.target.matches("input, textarea, select");
  if (event.key === "/" && !isTyping && search instanceof HTMLElement) {
    event.preventDefault();
    search.focus();
  }
});

document.addEventListener("DOMContentLoaded", () => {
  showElement("theme", true);
  suggestTimeZones();
  // A failed sign-in is the response to a POST, to which Back could not return.
  if (location.pathname === "/sign-in") history.replaceState(null, "", "/");
  const content = document.getElementById("content");
  if (content) void keepCurrent(content);
});

// After Back, the browser's copy of a dry run would still offer its confirmation.
addEventListener("pageshow", (event) => {
  if (event.persisted && location.pathname === "/result") location.reload();
});

// This runs before the first paint, so that the other theme never flashes.
const savedTheme = localStorage.getItem("theme");
if (savedTheme) document.documentElement.dataset.theme = savedTheme;
