// Requests to the node. The page's own path holds the token, so all URLs are relative.

/** @param {number} milliseconds */
export const sleep = (milliseconds) => new Promise((resolve) => setTimeout(resolve, milliseconds));

/**
 * The error for a refusal has its `status`.
 * @param {string} path
 * @param {RequestInit} [options]
 */
export async function request(path, options) {
  const response = await fetch(path, options).catch(() => {
    throw new Error("the host cannot be reached");
  });
  if (!response.ok) throw Object.assign(new Error((await response.json()).error), { status: response.status });
  return response;
}

/**
 * @param {string} action
 * @param {object} [fields]
 */
export async function post(action, fields = {}) {
  return (await request(action, { method: "POST", body: JSON.stringify(fields) })).json();
}
