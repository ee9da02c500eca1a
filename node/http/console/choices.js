// @ts-check
// What the reader has selected. A control's name is the field that it sets.

import { h } from "./dom.js";

export const choices = {
  /** @type {"by shard" | "by zone"} */
  grouping: "by shard",
  /** @type {"1 hour" | "5 minutes"} */
  range: "1 hour",
  /** @type {"all" | "warnings"} */
  severity: "all",
  filter: "",
};

/** Buttons of which one is pressed. @param {keyof choices} name @param {string} label @param {string[]} values */
export const toggle = (name, label, values) =>
  h("span", { class: "choice", role: "group", "aria-label": label }, values.map((value) =>
    h("button", { type: "button", name, value, "aria-pressed": String(choices[name] === value) }, value)));

/** @param {() => void} changed */
export function watchChoices(changed) {
  for (const type of ["click", "input"]) {
    document.addEventListener(type, ({ target }) => {
      if (!(target instanceof HTMLButtonElement || target instanceof HTMLInputElement)) return;
      Object.assign(choices, { [target.name]: target.value });
      changed();
    });
  }
}
