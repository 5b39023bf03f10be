// The client for this node's JSON API. It adds the CSRF token and turns every failure into a one-line ApiError.

const BASE = "api/v1";
const READING = new Set(["GET", "HEAD"]);

export const session = { csrf_token: null, login_required: false, has_users: false, user: null, node_id: null, cluster_id: null, version: null };

/** `status` is 0 when the node did not answer at all. With `mayBeDone`, a change may have happened all the same. */
export class ApiError extends Error {
  constructor(status, code, message) {
    super(message);
    this.name = "ApiError";
    this.status = status;
    this.code = code;
    this.mayBeDone = false;
  }
}

/** Whether a broker has refused the user for lack of a right. */
export const isDenied = (error) => error.status === 403 && /_AUTHORIZATION_FAILED$/.test(error.code);

/** An int64 that a Number would round. It calculates as a Number, and prints and serializes with all its digits. */
const exact = (value, digits) => Object.assign(Object(value), { toString: () => digits, toJSON: () => JSON.rawJSON(digits) });

/** Parses the node's JSON. Browsers that do not pass on the source text round large integers. */
export const parse = (text) => JSON.parse(text, /\d{16}/.test(text) ? (_, value, { source = "" } = {}) => (/^-?\d+$/.test(source) && !Number.isSafeInteger(value) ? exact(value, source) : value) : undefined);

const listeners = { unauthorized: () => {} };

/** Sets the callback for when the node requires a login. */
export function onUnauthorized(act) {
  listeners.unauthorized = act;
}

export async function openSession() {
  Object.assign(session, await call("GET", "/session"));
  return session;
}

export const get = (path, query = {}, signal = undefined) => call("GET", path + queryString(query), { signal });
/** A POST that is harmless to repeat, such as a preview. */
export const ask = (path, body = {}, signal = undefined) => withToken(() => call("POST", path, { body, signal }));
export const post = (path, body = {}) => changing("POST", path, body);
export const patch = (path, body = {}) => changing("PATCH", path, body);
export const del = (path, body = {}) => changing("DELETE", path, body);
export const url = (path, query = {}) => located(path + queryString(query));
export const segment = encodeURIComponent;

/** Browsers resolve the segments `.` and `..` even if they are escaped, so such a name moves to the query. */
function located(target) {
  const [path, query] = target.split("?");
  const parts = path.split("/");
  const at = parts.findIndex((part) => part === "." || part === "..");
  if (at < 0) return BASE + target;
  const [name] = parts.splice(at, 1, "-");
  return `${BASE}${parts.join("/")}?name=${name}${query ? `&${query}` : ""}`;
}

export function queryString(query) {
  const given = Object.entries(query).filter(([, value]) => value !== undefined && value !== null && value !== "");
  return given.length ? `?${new URLSearchParams(given)}` : "";
}

/** A restarted node has a new secret: if it rejects the CSRF token, fetch a new one and send once more. */
async function withToken(send) {
  try {
    return await send();
  } catch (error) {
    if (!(error instanceof ApiError) || error.status !== 403 || !/csrf/i.test(`${error.code} ${error.message}`)) throw error;
    await openSession();
    return send();
  }
}

/** The changes that got no answer, each with its Idempotency-Key and the CSRF token of that time. */
const unanswered = new Map();

/** After this, the same request counts as a new step, and no longer as a second try. */
export const forgetUnanswered = () => unanswered.clear();

/** A second try has the key of the first, so the node does the step once. A node that has restarted no longer knows the key. */
async function changing(method, path, body) {
  const request = JSON.stringify([method, path, body]);
  const first = unanswered.get(request);
  const key = first?.key ?? crypto.getRandomValues(new Uint32Array(4)).join("-");
  const send = () => {
    if (first && first.token !== session.csrf_token) throw new ApiError(409, "NODE_RESTARTED", "");
    return call(method, path, { body, key });
  };
  unanswered.delete(request);
  try {
    return await withToken(send);
  } catch (error) {
    if (error.status === 0) unanswered.set(request, first ?? { key, token: session.csrf_token });
    error.mayBeDone = error.status === 0 || error.status >= 500;
    throw error;
  }
}

async function call(method, path, { body, key, signal } = {}) {
  const headers = { Accept: "application/json" };
  if (!READING.has(method)) {
    headers["Content-Type"] = "application/json";
    headers["X-CSRF-Token"] = session.csrf_token ?? "";
  }
  if (key) headers["Idempotency-Key"] = key;
  let response;
  let text;
  try {
    response = await fetch(located(path), { method, headers, signal, body: body === undefined ? undefined : JSON.stringify(body), credentials: "same-origin" });
    text = await response.text();
  } catch (error) {
    if (error.name === "AbortError") throw error;
    throw new ApiError(0, "UNREACHABLE", "");
  }
  if (!response.ok) throw refusal(response, text);
  return text === "" ? null : parse(text);
}

function refusal(response, text) {
  let code = `HTTP ${response.status}`;
  let message = response.statusText;
  try {
    ({ code, message } = JSON.parse(text).error);
  } catch {
    // The response is not from the API (a proxy, for example), so only the status line is available.
  }
  const error = new ApiError(response.status, code, message);
  if (response.status === 401) listeners.unauthorized(error);
  return error;
}
