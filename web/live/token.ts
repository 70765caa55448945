/** The ACL token of this tab. It travels in a header only, never in an address or a cookie. */
import { signal } from "@preact/signals";

/** Several fabrics may share an origin under different prefixes. */
const storageKey = `heddle-token ${location.pathname}`;

export const token = signal(
  stored(() => sessionStorage.getItem(storageKey) ?? localStorage.getItem(storageKey)) ?? "",
);

/** An empty secret signs out. `isRemembered`: other tabs and later visits use it too. */
export function setToken(secret: string, isRemembered: boolean): void {
  stored(() => {
    sessionStorage.removeItem(storageKey);
    localStorage.removeItem(storageKey);
    if (secret !== "") (isRemembered ? localStorage : sessionStorage).setItem(storageKey, secret);
  });
  token.value = secret;
}

/** Consul's header leaves `Authorization` to a proxy in front. */
export function tokenHeaders(secret = token.peek()): Record<string, string> {
  return secret === "" ? {} : { "X-Consul-Token": secret };
}

/** Browsers throw when their user has blocked storage. The token then lasts until the page reloads. */
function stored<T>(use: () => T): T | undefined {
  try {
    return use();
  } catch {
    return undefined;
  }
}
