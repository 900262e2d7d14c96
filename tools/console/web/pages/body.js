// SPDX-License-Identifier: Apache-2.0
// Shows a message body as JSON, text or hex.
import {h, patch, replace} from '../dom.js';
import * as format from '../format.js';
import {get} from '../router.js';
import {card, codeBlock, errorNotice, loading, messagePath, notice} from '../widgets.js';

const FORMATTED_BYTES_MAX = 64 * 1024;
const INDENT_MAX = 20;

export const decodeBase64 = (text) => Uint8Array.from(atob(text), (character) => character.charCodeAt(0));

/** Returns null unless the bytes are UTF-8. */
export function strictText(bytes) {
  try {
    return new TextDecoder('utf-8', {fatal: true, ignoreBOM: true}).decode(bytes);
  } catch {
    return null;
  }
}

function isJson(text) {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

// Works on the tokens, because JSON.parse would round large numbers and drop repeated keys.
function highlightJson(text) {
  let depth = 0;
  const newLine = () => `\n${'  '.repeat(Math.min(depth, INDENT_MAX))}`;
  const tokens = text.match(/"(?:\\.|[^"\\])*"|\{\s*\}|\[\s*\]|[{}[\],:]|[^\s{}[\],:]+/g);
  return tokens.map((token, index) => {
    if (token === '{' || token === '[') return (depth++, token + newLine());
    if (token === '}' || token === ']') return (depth--, newLine() + token);
    if (token === ',') return token + newLine();
    if (token === ':') return ': ';
    const kind = tokens[index + 1] === ':' ? 'key' : token.startsWith('"') ? 'string' : 'literal';
    return h(`span.json-${kind}`, {}, token);
  });
}

function hexDump(bytes) {
  const hex = (number, width) => number.toString(16).padStart(width, '0');
  const lines = [];
  for (let start = 0; start < bytes.length; start += 16) {
    const row = [...bytes.subarray(start, start + 16)];
    const text = row.map((byte) => (byte >= 32 && byte < 127 ? String.fromCharCode(byte) : '.')).join('');
    lines.push(
      `${hex(start, 6)}  ${row
        .map((byte) => hex(byte, 2))
        .join(' ')
        .padEnd(47)}  ${text}`,
    );
  }
  return h('span.unwrapped', {}, lines.join('\n'));
}

export function bodyCard({bodyBase64, bodyBytes, compressed}) {
  const bytes = decodeBase64(bodyBase64);
  const text = strictText(bytes);
  const json = text !== null && bytes.length <= FORMATTED_BYTES_MAX && isJson(text);
  const views = {
    JSON: () => highlightJson(text),
    Text: () => new TextDecoder().decode(bytes),
    Hex: () => hexDump(bytes),
  };
  const [content, buttons] = [
    h('div.padded.stack'),
    h('div.segmented', {role: 'group', 'aria-label': 'Format'}),
  ];
  const show = (chosen) => {
    patch(
      buttons,
      Object.keys(views).map((name) =>
        h(
          'button.small',
          {
            'aria-pressed': String(name === chosen),
            disabled: name === 'JSON' && !json,
            onclick: () => show(name),
          },
          name,
        ),
      ),
    );
    patch(
      content,
      codeBlock(views[chosen](), 'Body'),
      compressed && notice('warning', 'The body is shown compressed, because it is too large or corrupt'),
      bytes.length < bodyBytes &&
        notice('info', `Showing the first ${format.bytes(bytes.length)} of ${format.bytes(bodyBytes)}`),
    );
  };
  show(json ? 'JSON' : text === null ? 'Hex' : 'Text');
  return card('Body', content, buttons);
}

// A custom element, so that a refresh of its table leaves its content alone.
customElements.define(
  'message-body',
  class extends HTMLElement {
    connectedCallback() {
      if (this.firstChild) return;
      const content = h('div');
      const ontoggle = async ({target}) => {
        if (!target.open) return;
        replace(content, loading());
        replace(content, await get(this.dataset.key).then(bodyCard, errorNotice));
      };
      this.append(h('details', {ontoggle}, h('summary', {}, this.summary), content));
    }
  },
);

/** Shows `summary`, and loads the message's body when the user expands it. */
export const expandableBody = (message, summary) =>
  h('message-body', {'data-key': messagePath(message), '.summary': summary});
