/**
 * The place in the page, as the fragment of its address: `#/VIEW/SUBJECT?FILTERS`. Links therefore work under any prefix,
 * and names never reach a proxy's log.
 */
import { signal } from "@preact/signals";

export interface Route {
  readonly view: string;
  /** Name of a service, node, network or key; "" for the list. */
  readonly subject: string;
  readonly query: Readonly<Record<string, string>>;
}

export const route = signal<Route>({ view: "", subject: "", query: {} });

export function followAddressBar(): void {
  const read = () => {
    route.value = parseRoute(location.hash);
  };
  addEventListener("hashchange", read);
  read();
}

export function parseRoute(fragment: string): Route {
  const [, view = "", subject = "", query = ""] = /^#\/([^/?]*)\/?([^?]*)\??(.*)$/s.exec(fragment) ?? [];
  return { view, subject: decoded(subject), query: Object.fromEntries(new URLSearchParams(query)) };
}

/** Empty filters are left out. */
export function href(view: string, subject = "", query: Route["query"] = {}): string {
  const path = subject === "" ? "" : `/${encodeURIComponent(subject.toWellFormed()).replaceAll("%2F", "/")}`;
  const filters = new URLSearchParams(Object.entries(query).filter(([, value]) => value !== "")).toString();
  return `#/${view}${path}${filters === "" ? "" : `?${filters}`}`;
}

/** Changes filters of the current view, without a new entry in the browser's history. */
export function setQuery(change: Route["query"]): void {
  const { view, subject, query } = route.peek();
  const fragment = href(view, subject, { ...query, ...change });
  route.value = parseRoute(fragment);
  history.replaceState(null, "", fragment);
}

function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}
