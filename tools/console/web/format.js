// SPDX-License-Identifier: Apache-2.0
// Formats values for people. Every function shows a dash for an unknown value.

const known = (format) => (value) => (value == null ? '–' : format(value));
const digits = (value, count) => value.toLocaleString('en-US', {maximumFractionDigits: count});

export const count = known((value) => digits(value, 0));
export const rate = known((value) => digits(value, value < 100 ? 1 : 0));
export const compact = known((value) =>
  value.toLocaleString('en-US', {notation: 'compact', maximumFractionDigits: 2}),
);
export const percent = known((ratio) => `${digits(ratio * 100, 0)}%`);
export const plural = (number, noun) => `${count(number)} ${noun}${number === 1 ? '' : 's'}`;

export const bytes = known((value) => {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB'];
  const power = Math.min(Math.floor(Math.log2(Math.max(value, 1)) / 10), units.length - 1);
  return `${digits(value / 1024 ** power, 1)} ${units[power]}`;
});

export const duration = known((ms) => {
  const units = [
    ['d', 86400000],
    ['h', 3600000],
    ['min', 60000],
    ['s', 1000],
  ];
  const [unit, size] = units.find(([, length]) => Math.abs(ms) >= 2 * length) ?? ['ms', 1];
  return `${digits(ms / size, 0)} ${unit}`;
});

const pad = (number, width = 2) => String(number).padStart(width, '0');

export const clock = known((ms) => {
  const date = new Date(ms);
  return `${pad(date.getHours())}:${pad(date.getMinutes())}:${pad(date.getSeconds())}`;
});

/** Local time, as 2026-01-31 13:45:10. */
export const time = known((ms) => {
  const date = new Date(ms);
  return `${date.getFullYear()}-${pad(date.getMonth() + 1)}-${pad(date.getDate())} ${clock(ms)}`;
});
export const preciseTime = known((ms) => `${time(ms)}.${pad(ms % 1000, 3)}`);

export const relative = known((ms) => {
  const age = Date.now() - ms;
  if (Math.abs(age) < 2000) return 'now';
  return age > 0 ? `${duration(age)} ago` : `in ${duration(-age)}`;
});

const REWORDINGS = [
  [/\b[A-Z][A-Z_]+ \(-?\d+\): /g, ''],
  [/\b(?:[a-z]+\.){2,}\w+(?:Exception|Error): /g, ''],
  [
    /(?:\S+:\d+: )?User:.*? has no permission to access (.*?) from \S+.*?(?: The request needs (.*?)\.)?$/,
    (_, resource, needs = 'a right') =>
      needs.startsWith('a super user')
        ? 'only a super user may do this'
        : `you need ${needs} on ${resource}; ask an administrator for it`,
  ],
  [/(?:\S+:\d+: )?No topic route info in name server for the topic: /, 'there is no topic '],
];

/** Rewords an error for people. The API keeps the servers' response codes and Apache's wording. */
export const plain = (text) => REWORDINGS.reduce((result, rule) => result.replace(...rule), text);

/** Servers write lower-case phrases. Only the first word of plain prose is capitalized, never a name. */
export function sentence(phrase) {
  const text = plain(phrase);
  return /^(a|an|all|no|not|the|this|there|too|only|cannot|some|start|check|add|use|you|it|its) /.test(text)
    ? text[0].toUpperCase() + text.slice(1)
    : text;
}
