/**
 * The views of the catalog: `service/<name>`, `node/<name>`, `reverse/<ip>`, `query/<name>`. One listener on the
 * registry serves all of them. A change names the affected topics, and only open views of those topics are computed
 * again. The rate is limited (see refresh-pace.ts), whatever the number of changes and subscribers.
 * The views of linked datacenters (federation-views.ts) are kept current in the same way.
 */
import { isIp, parseIp } from "../../../base/addr/index.ts";
import type { Clock } from "../../../base/clock/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import { peerGroupOf, type RegistryReads, reservedUse, topicKey } from "../../../registry/index.ts";
import type { Federation } from "../../federation/federation.ts";
import { datacentersReader, datacenterViews, remoteReader } from "../../federation/federation-views.ts";
import { type ReverseViewItem, reverseItem } from "../../view-items.ts";
import { GroupProgress } from "./group-progress.ts";
import { queryReader, type ViewReader } from "./query-view.ts";
import { RefreshPace } from "./refresh-pace.ts";
import { type Items, nodeItems, serviceItems } from "./service-items.ts";
import type { ViewFeed, ViewSink, ViewSource } from "./view-source.ts";

interface OpenView {
  readonly recompute: () => void;
  ignores?: ReturnType<ViewReader>["ignores"];
}

export function catalogViewSources(
  registry: RegistryReads,
  clock: Clock,
  federation?: Federation,
): readonly ViewSource[] {
  const openViews = new Map<string, Set<OpenView>>();
  const dirty = new Set<string>();
  const pace = new RefreshPace(clock, () => {
    const keys = [...dirty];
    dirty.clear();
    // Collected first, because a view may leave a topic and join it again while it is computed.
    const affected = keys.flatMap((key) =>
      [...(openViews.get(key) ?? [])].filter((view) => !view.ignores?.(key)),
    );
    for (const { recompute } of new Set(affected)) recompute();
  });
  const mark = (topics: Iterable<string>) => {
    for (const topic of topics) if (openViews.has(topic)) dirty.add(topic);
    if (dirty.size > 0) pace.schedule();
  };
  registry.onChange(({ topics }) => mark(topics));
  federation?.onChange(mark);
  const progress = new GroupProgress(registry, clock, mark);

  /** The topics may differ after each change; the content is read again when any of them changes. */
  function open(sink: ViewSink, read: ViewReader): ViewFeed {
    let keys: readonly string[] = [];
    let isClosed = false;
    const recompute = () => {
      if (isClosed) return;
      const { topics, federationTopics = [], items, ignores } = read();
      view.ignores = ignores;
      follow([...topics.map(topicKey), ...federationTopics]);
      sink.load(Math.max(1, ...topics.map((topic) => registry.indexOf(topic))), items);
    };
    const view: OpenView = { recompute };
    const follow = (next: readonly string[]) => {
      for (const key of keys) {
        const views = openViews.get(key);
        views?.delete(view);
        if (views?.size === 0) openViews.delete(key);
      }
      keys = next;
      for (const key of keys) openViews.set(key, (openViews.get(key) ?? new Set()).add(view));
    };
    recompute();
    return {
      caughtUp: async (revision, signal) => {
        await registry.applied(revision, signal);
        if (keys.some((key) => dirty.has(key))) await pace.settled();
      },
      close: () => {
        isClosed = true;
        follow([]);
      },
    };
  }

  const readers: Record<string, (rest: string) => ViewReader | undefined> = {
    "service/": (name) => {
      const read = serviceItems();
      // A stored service of a client may have a name that is reserved now, and must not pass for a member of a peer group.
      const instances = () =>
        registry.service(name).filter(({ service }) => reservedUse(service) === undefined);
      const reader: ViewReader = () => ({ topics: [{ kind: "service", name }], items: read(instances()) });
      const group = peerGroupOf(name);
      return group === undefined ? reader : progress.reader(group, reader);
    },
    "node/": (name) => () => ({
      topics: [
        { kind: "node", name },
        { kind: "nodeCoordinates", node: name },
      ],
      items: nodeItems(registry, name),
    }),
    "reverse/": (text) => {
      if (!isIp(text)) return undefined;
      const ip = parseIp(text);
      return () => ({ topics: [{ kind: "address", ip }], items: readReverse(registry, ip) });
    },
    "query/": (name) => queryReader(registry, name, federation),
    [datacenterViews.list]: () => federation && datacentersReader(federation),
    [datacenterViews.remote]: (path) => federation && remoteReader(federation, path),
  };
  return Object.entries(readers).map(([prefix, readerOf]) => ({
    prefix,
    async open(rest, sink) {
      const read = readerOf(rest);
      if (!read) throw unknownView(prefix + rest);
      return open(sink, read);
    },
  }));
}

export function unknownView(view: string): FabricError {
  const shown = JSON.stringify(view.slice(0, 300));
  return new FabricError(
    "CONTROL_VIEW_UNKNOWN",
    `subscribe to view ${shown}: no such view; correct its name`,
    {
      details: { view: view.slice(0, 300) },
    },
  );
}

function readReverse(registry: RegistryReads, ip: ReturnType<typeof parseIp>): Items {
  const { nodes, services } = registry.atAddress(ip);
  const items = new Map<string, string>();
  const add = (key: string, item: ReverseViewItem) => items.set(key, JSON.stringify(item));
  for (const node of nodes) add(`node/${encodeURIComponent(node.name)}`, { kind: "node", name: node.name });
  for (const instance of services) {
    const entry = reverseItem(instance);
    if (entry) add(...entry);
  }
  return items;
}
