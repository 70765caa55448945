/**
 * The place in the page, as the fragment of its address: `#/VIEW/SUBJECT?FILTERS`. Links therefore work under any prefix,
 * and names never reach a proxy's log. The filters include the order and the page of each table.
 */
import { signal } from "@preact/signals";

export interface Route {
  readonly view: string;
  /** Name of a service, node, network or key; "" for the list. */
  readonly subject: string;
  readonly query: Readonly<Record<string, string>>;
}

export const route = signal<Route>({ view: "", subject: "", query: {} });

/** Counts the arrivals at a place, also at the current one. */
export const visits = signal(0);

export function visit(fragment: string): void {
  if (fragment === location.hash) visits.value++;
  else location.hash = fragment;
}

export function followAddressBar(): void {
  const read = () => {
    route.value = parseRoute(location.hash);
    visits.value++;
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
  history.replaceState(history.state, "", fragment);
}

/** Like `setQuery`, for a change that selects other rows. All tables return to their first page. */
export function setFilter(change: Route["query"]): void {
  const pages = Object.keys(route.peek().query).filter((name) => name.endsWith(".page"));
  setQuery({ ...Object.fromEntries(pages.map((name) => [name, ""])), ...change });
}

function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}
