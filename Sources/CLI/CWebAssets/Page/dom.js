// Builds and updates elements. Strings always become text nodes, never markup.

/** @typedef {Node | string} Child */

/**
 * @template {Element} T
 * @param {string} id
 * @param {new () => T} type
 * @returns {T}
 */
export function byId(id, type) {
  const found = document.getElementById(id);
  if (!(found instanceof type)) throw new Error(`the page has no element "${id}" of that type`);
  return found;
}

/**
 * @template {keyof HTMLElementTagNameMap} Tag
 * @param {Tag} tag
 * @param {Partial<HTMLElementTagNameMap[Tag]>} properties
 * @param {...Child} children
 */
export function html(tag, properties, ...children) {
  const element = Object.assign(document.createElement(tag), properties);
  element.append(...children);
  return element;
}

/**
 * @param {string} tag
 * @param {Record<string, string | number>} attributes
 * @param {...Child} children
 */
export function svg(tag, attributes, ...children) {
  const element = document.createElementNS("http://www.w3.org/2000/svg", tag);
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, String(value));
  element.append(...children);
  return element;
}

/**
 * A list item with a title, a line of detail below it, and controls beside it.
 * @param {string} title
 * @param {string} detail
 * @param {...Child} controls
 */
export function item(title, detail, ...controls) {
  return html("li", {}, html("span", {}, title, html("small", {}, detail)), ...controls);
}

/**
 * Changes a text only if it differs, so that screen readers do not repeat it.
 * @param {string} id
 * @param {string} text
 */
export function setText(id, text) {
  const element = byId(id, Element);
  if (element.textContent !== text) element.textContent = text;
}

/** @type {WeakMap<Element, string>} */
const keys = new WeakMap();

/**
 * Shows one child per value. The children of unchanged values stay, and keep their focus.
 * @template T
 * @param {string} id
 * @param {T[]} values
 * @param {(value: T) => Element} build
 */
export function renderList(id, values, build) {
  const parent = byId(id, Element);
  const wanted = values.map((value) => JSON.stringify(value));
  const kept = new Set(wanted);
  for (const child of [...parent.children]) if (!kept.has(keys.get(child) || "")) child.remove();
  wanted.forEach((key, index) => {
    const present = parent.children[index];
    if (present && keys.get(present) === key) return;
    const child = build(values[index]);
    keys.set(child, key);
    parent.insertBefore(child, present || null);
  });
  while (parent.children.length > values.length) parent.children[values.length].remove();
}

let errorTimer = 0;

/** @param {unknown} error */
export function showError(error) {
  const box = byId("error", HTMLElement);
  const text = error instanceof Error ? error.message : String(error);
  box.textContent = text.charAt(0).toUpperCase() + text.slice(1) + ".";
  box.hidden = false;
  clearTimeout(errorTimer);
  errorTimer = setTimeout(() => { box.hidden = true; }, 6000);
}

/**
 * Wraps an event handler: cancels the default action, and shows any error.
 * @param {() => Promise<unknown>} action
 * @returns {(event: Event) => void}
 */
export function handler(action) {
  return (event) => {
    event.preventDefault();
    action().catch(showError);
  };
}
