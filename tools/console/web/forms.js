// SPDX-License-Identifier: Apache-2.0
// Builds forms from field descriptions, and reads them.
import {h} from './dom.js';

let lastId = 0;

function control(
  {name, type = 'text', value, options, required, placeholder, min, max, autocomplete},
  shared,
) {
  const common = {name, required, placeholder, ...shared};
  if (type === 'select') {
    return h(
      'select',
      common,
      options.map((option) => {
        const [choice, text] = Array.isArray(option) ? option : [option, option];
        return h('option', {value: choice, selected: String(choice) === String(value)}, text);
      }),
    );
  }
  if (type === 'textarea')
    return h('textarea', {...common, rows: min ?? 5, spellcheck: 'false', '.value': value ?? ''});
  if (type === 'checkbox') return h('input', {...common, type, checked: Boolean(value)});
  return h('input', {
    ...common,
    type,
    value,
    min,
    max,
    step: type === 'datetime-local' && 1,
    spellcheck: 'false',
    autocapitalize: 'off',
    autocomplete: autocomplete ?? 'off',
  });
}

/**
 * A field has a name and a label, and optionally a type (as for <input>, or 'select' or 'textarea'), a value,
 * options, help, and when(values), which decides whether it is shown.
 */
export function field(description) {
  const id = `field-${++lastId}`;
  const {label, help, type, wide} = description;
  const parts = [
    h('label', {for: id}, label),
    control(description, {id, 'aria-describedby': help && `${id}-help`}),
  ];
  return h(
    'div.field',
    {class: type === 'checkbox' ? 'check' : wide && 'wide'},
    type === 'checkbox' ? parts.reverse() : parts,
    help && h('small', {id: `${id}-help`}, help),
  );
}

function readValue(input) {
  if (input.disabled) return undefined;
  if (input.type === 'checkbox') return input.checked;
  if (input.value === '') return undefined;
  if (input.type === 'datetime-local') return new Date(input.value).getTime();
  return input.type === 'number' ? Number(input.value) : input.value;
}

/**
 * Calls submit(values) with numbers, booleans, epoch milliseconds and strings. Empty fields are undefined.
 */
export function form(tag, descriptions, submit, ...footer) {
  const shown = descriptions.filter(Boolean);
  const elements = shown.map(field);
  const inputs = elements.map((element) => element.querySelector('[name]'));
  const values = () => Object.fromEntries(inputs.map((input) => [input.name, readValue(input)]));
  const oninput = () =>
    shown.forEach(({when}, index) => {
      if (when) elements[index].hidden = inputs[index].disabled = !when(values());
    });
  oninput();
  const onsubmit = (event) => {
    event.preventDefault();
    submit(values());
  };
  return h(tag, {oninput, onchange: oninput, onsubmit}, elements, footer);
}

/** The entries of `values` that differ from `before`. */
export function changedValues(values, before) {
  return Object.fromEntries(
    Object.entries(values).filter(
      ([name, value]) => value !== undefined && String(value) !== String(before[name]),
    ),
  );
}

/** The values of the fields that `keys` maps to attributes. */
export function attributeValues(keys, attributes) {
  return Object.fromEntries(Object.entries(keys).map(([name, key]) => [name, attributes[key]]));
}

/** The changes of those fields, such as '+a=1,-b', or undefined. An empty or unchecked field removes. */
export function attributeChanges(keys, values, before) {
  const text = (value) => (value === false ? '' : String(value ?? ''));
  const changes = Object.entries(keys)
    .filter(([name]) => text(values[name]) !== text(before[name]))
    .map(([name, key]) => (text(values[name]) === '' ? `-${key}` : `+${key}=${values[name]}`));
  return changes.join(',') || undefined;
}
