/** The frame of the page: header, navigation, the notices about outdated data, and the current view. */
import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import { formatNumber } from "../../base/text/index.ts";
import { sources } from "../live/sources.ts";
import { hasTokenEnded, isOperator, tenant, viewStanding } from "../live/standing.ts";
import { forgetData, useFeed } from "../live/stream.ts";
import { owner, token } from "../live/token.ts";
import { Datacenters } from "../views/datacenters.tsx";
import { Flows } from "../views/flows/flows.tsx";
import { drafts } from "../views/keys/drafts.ts";
import { Keys } from "../views/keys/keys.tsx";
import { Networks, NetworkView } from "../views/networks.tsx";
import { NodeView } from "../views/node.tsx";
import { Nodes } from "../views/nodes.tsx";
import { Now, problemCount } from "../views/now/now.tsx";
import { Search } from "../views/search/search.tsx";
import { ServiceView } from "../views/service.tsx";
import { Services } from "../views/services.tsx";
import { Tenants, TenantView } from "../views/tenants.tsx";
import { TraceView } from "../views/trace.tsx";
import { Heading } from "../widgets/layout.tsx";
import { ConnectionNotice, ConnectionState } from "./connection.tsx";
import { href, route } from "./route.ts";
import { SearchBox } from "./search-box.tsx";
import { askForToken, TokenDialog } from "./token-dialog.tsx";

interface View {
  readonly name: string;
  readonly title: string;
  readonly draw: (subject: string) => ComponentChildren;
  /** The navigation of a tenant leaves it out. */
  readonly isForOperators?: true;
}

function FirstView() {
  if (tenant.value !== undefined) return <TenantView name={tenant.value} />;
  return isOperator.value ? <Now /> : <p class="empty">Loading…</p>;
}

/** A new view is one line here. */
const listed: readonly View[] = [
  { name: "", title: "Now", draw: () => <FirstView /> },
  {
    name: "services",
    title: "Services",
    draw: (name) => (name ? <ServiceView name={name} /> : <Services />),
  },
  {
    name: "nodes",
    title: "Nodes",
    draw: (name) => (name ? <NodeView name={name} /> : <Nodes />),
    isForOperators: true,
  },
  {
    name: "networks",
    title: "Networks",
    draw: (name) => (name ? <NetworkView name={name} /> : <Networks />),
  },
  { name: "flows", title: "Flows", draw: () => <Flows /> },
  { name: "keys", title: "Keys", draw: (name) => <Keys name={name} /> },
  {
    name: "tenants",
    title: "Tenants",
    draw: (name) => (name ? <TenantView name={name} /> : <Tenants />),
    isForOperators: true,
  },
  { name: "datacenters", title: "Datacenters", draw: () => <Datacenters />, isForOperators: true },
  { name: "trace", title: "Trace", draw: () => <TraceView /> },
];
const views: readonly View[] = [...listed, { name: "search", title: "Search", draw: () => <Search /> }];
const unknown: View = {
  name: "?",
  title: "Not found",
  draw: () => <Heading title="This page has no such view" />,
};

export function App() {
  const process = useFeed(sources.process).value.value;
  const rights = useFeed(sources.rights);
  const fabric = useFeed(hasTokenEnded.value ? undefined : sources.fabric)?.value.value;
  const { view: name, subject } = route.value;
  const view = views.find((each) => each.name === name) ?? unknown;
  const problems = fabric ? problemCount(fabric) : 0;
  const unsaved = drafts.all.value.size;
  const main = useRef<HTMLElement>(null);
  const place = `${name}/${subject}`;

  useLayoutEffect(() => {
    const title = [subject || view.title, fabric?.datacenter, "Heddle"].filter(Boolean).join(" · ");
    document.title = problems > 0 ? `(${problems}) ${title}` : title;
  });
  useChange(place, () => name !== "search" && main.current?.focus({ preventScroll: true }));
  // Streams do not repeat or withdraw entries when the rules of a token change.
  useChange(JSON.stringify(rights.value.value), forgetData);

  const hasTokens = rights.value.value?.enabled ?? rights.failure.value !== undefined;
  return (
    <>
      <button type="button" class="skip" onClick={() => main.current?.focus()}>
        Skip to content
      </button>
      <header>
        <a class="brand" href={href("")}>
          <img src="icon.svg" alt="" width="22" height="22" />
          Heddle
        </a>
        <span class="place muted" title={process && `Heddle ${process.version}`}>
          {process &&
            `${process.datacenter} · ${process.mode === "server" ? "server" : "node"} ${process.node}`}
        </span>
        <SearchBox />
        <div class="actions">
          <ConnectionState />
          {(hasTokens || token.value !== "") && (
            <button type="button" onClick={askForToken}>
              {token.value === "" ? "Enter token" : "Token"}
            </button>
          )}
        </div>
      </header>
      <nav aria-label="Views">
        {listed
          .filter((each) => !each.isForOperators || isOperator.value)
          .map((each) => (
            <a key={each.name} href={href(each.name)} aria-current={each === view ? "page" : undefined}>
              {each.title}
              {each.name === "" && problems > 0 && <span class="badge">{formatNumber(problems)}</span>}
              {each.name === "keys" && unsaved > 0 && (
                <span class="badge warn" title="Unsaved changes">
                  {formatNumber(unsaved)}
                </span>
              )}
            </a>
          ))}
      </nav>
      <main ref={main} tabIndex={-1} class="stack">
        <ConnectionNotice />
        <Marked key={`${owner.value} ${place}`}>{!hasTokenEnded.value && view.draw(subject)}</Marked>
      </main>
      <TokenDialog />
    </>
  );
}

/** Apart from `App`, so that a change of the standing does not draw the view again. */
function Marked({ children }: { children: ComponentChildren }) {
  return (
    <div class="stack" data-standing={viewStanding.value}>
      {children}
    </div>
  );
}

/** Calls `react` when a known value is replaced by another. */
function useChange(value: string | undefined, react: () => void): void {
  const previous = useRef(value);
  useLayoutEffect(() => {
    const hasChanged = previous.current !== undefined && value !== undefined && previous.current !== value;
    previous.current = value;
    if (hasChanged) react();
  });
}
