// SPDX-License-Identifier: Apache-2.0
// The client of /api/v1.

/** Mirrors GET /session. */
export const session = {user: null, loginRequired: false, readOnly: false, extensions: true};

/** A template tag that escapes its values: url`/topics/${name}`. */
export function url(strings, ...values) {
  return String.raw(strings, ...values.map(encodeURIComponent));
}

/** Returns '?a=1&b=2', or '' if no parameter has a value. */
export function queryString(parameters) {
  const text = String(new URLSearchParams(Object.entries(parameters).filter(([, value]) => value != null)));
  return text && `?${text}`;
}

/** `status` is the HTTP status, or 0 if the console did not respond. */
export class ApiError extends Error {
  constructor(status, {error, warnings = []}) {
    super(error);
    Object.assign(this, {status, warnings});
  }
}

/** Resolves to the response's body, or rejects with an ApiError. Undefined parameters are omitted. */
export async function request(method, path, parameters = {}, {signal, headers} = {}) {
  const inBody = method === 'POST' || method === 'PUT';
  let response;
  try {
    response = await fetch(`/api/v1${path}${inBody ? '' : queryString(parameters)}`, {
      method,
      signal,
      headers: method === 'GET' ? headers : {'Content-Type': 'application/json'},
      body: inBody ? JSON.stringify(parameters) : undefined,
    });
  } catch {
    throw new ApiError(0, {error: 'The console does not respond. Check that it is still running.'});
  }
  const fallback = response.status === 413 ? 'The request exceeds 1 MiB.' : `HTTP status ${response.status}`;
  const body = await response.json().catch(() => null);
  if (response.status === 401) document.dispatchEvent(new Event('sessionchange'));
  if (!response.ok || body === null) throw new ApiError(response.status, body ?? {error: fallback});
  return body;
}

export async function refreshSession() {
  Object.assign(session, await request('GET', '/session'));
}
