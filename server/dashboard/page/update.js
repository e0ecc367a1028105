// Updating the page in place. A view describes itself with new nodes, and only the differences are applied. What did not
// change keeps its node, and with it the focus, the selection, the scroll position and what was typed.
//
// A long part need not be described again: an element whose data-stamp is unchanged stays as it is, with its children.

import { handlers, present } from "/dashboard/dom.js";

const NAMING = ["data-key", "id", "aria-labelledby", "href"];

/** Siblings with the same identity are paired in order. */
const identity = (node) => `${node.nodeName} ${node instanceof Element ? NAMING.map((name) => node.getAttribute(name)).join(" ") : ""}`;

function updateNode(node, wanted) {
  if (node instanceof Text) {
    if (node.data !== wanted.data) node.data = wanted.data;
    return;
  }
  if (wanted.hasAttribute("data-stamp") && wanted.dataset.stamp === node.dataset.stamp) return;
  for (const name of node.getAttributeNames()) if (!wanted.hasAttribute(name)) node.removeAttribute(name);
  for (const { name, value } of wanted.attributes) if (node.getAttribute(name) !== value) node.setAttribute(name, value);
  for (const name of Object.keys(handlers.get(node) ?? {})) node[name] = null;
  handlers.set(node, handlers.get(wanted));
  Object.assign(node, handlers.get(wanted));
  updateChildren(node, [...wanted.childNodes]);
}

/** Moving a node drops its focus and selection, so the one that has them stays, and its siblings move around it. */
function arrange(parent, nodes) {
  const holding = (inner) => nodes.find((node) => node.contains(inner));
  const fixed = holding(document.activeElement) ?? holding(getSelection().anchorNode);
  let next = parent.firstChild;
  for (const node of nodes) {
    if (node === next || node === fixed) next = node.nextSibling;
    else parent.insertBefore(node, next);
  }
}

function updateChildren(parent, wanted) {
  const unused = new Map();
  for (let node = parent.lastChild; node !== null; node = node.previousSibling) {
    const name = identity(node);
    if (!unused.has(name)) unused.set(name, []);
    unused.get(name).push(node);
  }
  const nodes = wanted.map((child) => {
    const node = unused.get(identity(child))?.pop();
    if (node !== undefined) updateNode(node, child);
    return node ?? child;
  });
  for (const node of [...unused.values()].flat()) node.remove();
  arrange(parent, nodes);
}

/** Gives `parent` these children, which are as for el(). */
export function update(parent, ...children) {
  updateChildren(parent, present(children).map((child) => (child instanceof Node ? child : new Text(child))));
}
