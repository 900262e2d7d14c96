// SPDX-License-Identifier: Apache-2.0
// Builds and updates elements. Strings always become text nodes, so no name or message is ever parsed as
// HTML.

const SVG = 'http://www.w3.org/2000/svg';
const properties = new WeakMap();

function fill(element, attributes, children) {
  const assigned = {};
  for (const [name, value] of Object.entries(attributes ?? {})) {
    if (name.startsWith('on')) assigned[name] = value;
    else if (name.startsWith('.')) assigned[name.slice(1)] = value;
    else if (value !== false && value != null) element.setAttribute(name, value === true ? '' : value);
  }
  element.append(...nodes(children));
  properties.set(element, assigned);
  return Object.assign(element, assigned);
}

function nodes(children) {
  return [children]
    .flat(Infinity)
    .filter((child) => child !== false && child != null && child !== '')
    .map((child) => (child instanceof Node ? child : document.createTextNode(child)));
}

/**
 * Creates an element. `tag` may have classes, as in 'div.card.wide'. Attributes that start with 'on' are
 * event handlers, and those that start with '.' are properties. Children may be nested arrays; false and null
 * vanish.
 */
export function h(tag, attributes, ...children) {
  const [name, ...classes] = tag.split('.');
  const element = fill(document.createElement(name), attributes, children);
  if (classes.length > 0) element.classList.add(...classes);
  return element;
}

export function svg(tag, attributes, ...children) {
  return fill(document.createElementNS(SVG, tag), attributes, children);
}

export function replace(parent, ...children) {
  parent.replaceChildren(...nodes(children));
}

/**
 * Like replace, but reuses elements, so that a refresh keeps the focus, the selection and scroll positions.
 */
export function patch(parent, ...children) {
  const wanted = nodes(children);
  const keyed = new Map([...parent.children].map((child) => [child.dataset.key, child]));
  wanted.forEach((node, index) => {
    let old = parent.childNodes[index];
    const key = node.dataset?.key;
    // A row that has moved keeps its state, such as an expanded body.
    if (old && key !== undefined && old.dataset?.key !== key)
      old = parent.insertBefore(keyed.get(key) ?? node, old);
    keyed.delete(key);
    if (old === node) return;
    if (!old) parent.append(node);
    else if (old.nodeName !== node.nodeName || old.dataset?.key !== node.dataset?.key) old.replaceWith(node);
    else if (node.nodeType !== Node.TEXT_NODE) patchElement(old, node);
    else if (old.data !== node.data) old.data = node.data;
  });
  [...parent.childNodes].slice(wanted.length).forEach((node) => node.remove());
}

function patchElement(old, element) {
  for (const name of old.getAttributeNames()) {
    if (!element.hasAttribute(name) && name !== 'open') old.removeAttribute(name);
  }
  for (const {name, value} of element.attributes) {
    if (old.getAttribute(name) !== value) old.setAttribute(name, value);
  }
  const assigned = properties.get(element);
  for (const name of Object.keys(properties.get(old))) {
    if (name.startsWith('on') && !(name in assigned)) old[name] = null;
  }
  properties.set(old, assigned);
  Object.assign(old, assigned);
  // A custom element manages its own children.
  if (!old.localName.includes('-')) patch(old, [...element.childNodes]);
}
