// Modal dialogs on the browser's <dialog>: it traps the focus, closes on Esc, and gives the focus back.

import { forgetUnanswered } from "../api.js";
import { h, icon, put } from "../dom.js";
import { problem, sayProblem } from "./notice.js";
import { t } from "../i18n/texts.js";

/**
 * `actions`: [{label, kind, run}]. `run` may be async; the dialog closes unless it throws or returns false.
 * Enter triggers the first action. Errors appear in the dialog as one line.
 * A request that was sent cannot be cancelled, so the dialog stays open while an action runs, unless `closingStops` it.
 */
export function openDialog({ title, body, actions = [], wide = false, closingStops = false, onClose = () => {} }) {
  const line = h("div");
  let running = false;
  const cross = h("button.button.quiet.icon.end", { type: "button", "aria-label": t("close"), onclick: () => dialog.close() }, icon("close"));
  const cancel = h("button.button", { type: "button", onclick: () => dialog.close() }, t("cancel"));
  const submitters = actions.map(({ label, kind = "", run }, index) =>
    h("button.button", { class: kind, type: index === 0 ? "submit" : "button", onclick: index === 0 ? undefined : () => attempt(run) }, label));
  const form = h("form", {
    novalidate: true,
    onsubmit: (event) => {
      event.preventDefault();
      if (actions.length && !submitters[0].disabled && form.reportValidity()) attempt(actions[0].run);
    },
  },
    h("header", {}, h("h2", {}, title), cross),
    h("div.inside", {}, body, line),
    actions.length ? h("footer", {}, cancel, submitters.toReversed()) : null);
  const dialog = h("dialog", { class: wide ? "wide" : "", "aria-label": title, oncancel: (event) => cancel.disabled && event.preventDefault(), onclose: () => {
    dialog.remove();
    forgetUnanswered();
    onClose();
  } }, form);

  function setRunning(now) {
    running = now;
    for (const each of closingStops ? submitters : [...submitters, cross, cancel]) each.disabled = now;
    dialog.setAttribute("closedby", cancel.disabled ? "none" : "closerequest"); // `oncancel` holds back only the first Esc
  }

  async function attempt(run) {
    if (running) return;
    put(line);
    setRunning(true);
    try {
      if ((await run()) !== false) dialog.close();
    } catch (error) {
      if (!dialog.open && error.name !== "AbortError") sayProblem(error); // the user has left the page
      put(line, problem(error));
      line.scrollIntoView({ block: "nearest" });
    } finally {
      setRunning(false);
    }
  }

  document.body.append(dialog);
  dialog.showModal();
  // Skip the close button, which comes first.
  (dialog.querySelector(".inside :is(input, select, textarea):not([type=hidden])") ?? submitters[0] ?? dialog.querySelector("button")).focus();
  return { dialog, close: () => dialog.close() };
}

/** Confirms a deletion: the button is enabled only after the user types the name. `more` is shown below `text`. */
export function confirmByName({ title, text, more = null, name, label, action, run, onClose }) {
  const input = h("input.input.mono", { id: "typed-name", autocomplete: "off", spellcheck: "false", oninput: () => {
    button.disabled = input.value !== name;
  } });
  const opened = openDialog({
    title,
    onClose,
    body: [h("p", {}, text), more, h("div.field", {}, h("label", { for: "typed-name" }, label, " ", h("code", {}, name)), input)],
    actions: [{ label: action, kind: "danger primary", run }],
  });
  const button = opened.dialog.querySelector("footer .primary");
  button.disabled = true;
  return opened;
}
