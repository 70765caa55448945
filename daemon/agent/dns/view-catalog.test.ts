import { beforeEach, expect, test } from "vitest";
import { FabricError } from "../../../base/errors/index.ts";
import { Listeners } from "../../../base/listeners/index.ts";
import type { ViewHandle } from "../../../control/index.ts";
import type { CatalogChange, ContactState } from "../../../dns/index.ts";
import {
  containerNameKind,
  containerServiceName,
  primaryNameTag,
  syncCheckId,
} from "../../../registry/index.ts";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import { ViewCatalog } from "./view-catalog.ts";

/** A server's views: those in `contents` exist; others are refused if `refuses` is set, or never get a response. */
class Views {
  readonly contents = new Map<string, Map<string, unknown>>();
  readonly open = new Set<string>();
  refuses = false;
  subscriptions = 0;
  state: ContactState = { connected: true };
  readonly #contact = new Listeners<[state: ContactState]>();

  onState(listener: (state: ContactState) => void): () => void {
    return this.#contact.add(listener);
  }

  setConnected(connected: boolean, lastContactMs = 0): void {
    this.setState({ connected, lastContactMs });
  }

  setState(state: ContactState): void {
    this.state = state;
    this.#contact.notify(this.state);
  }

  /** True if the content is only from an earlier run. */
  isOld = false;
  ageMs = 0;
  readonly forgotten: string[] = [];

  subscribe(view: string): ViewHandle {
    this.subscriptions++;
    this.open.add(view);
    const items = this.contents.get(view);
    const whenConfirmedOrAborted = (signal?: AbortSignal) =>
      this.refuses
        ? Promise.reject(new FabricError("CONTROL_LIMIT", "subscribe: the server has too many views"))
        : new Promise<void>((_resolve, reject) =>
            signal?.addEventListener("abort", () => reject(signal.reason as Error), { once: true }),
          );
    return {
      view,
      ready: items !== undefined,
      items: items ?? new Map(),
      revision: 1,
      ageMs: () => this.ageMs,
      confirmed: items !== undefined && !this.isOld,
      whenReady: whenConfirmedOrAborted,
      whenConfirmed: whenConfirmedOrAborted,
      onChange: () => () => undefined,
      close: () => void this.open.delete(view),
      forget: () => {
        this.open.delete(view);
        this.forgotten.push(view);
      },
    };
  }
}

const code = (expected: string) => expect.objectContaining({ code: expected });
let clock: ManualClock;
let views: Views;
let catalog: ViewCatalog;
let announced: CatalogChange[];

beforeEach(() => {
  clock = new ManualClock();
  views = new Views();
  catalog = new ViewCatalog(views, clock, "dc1", {
    limits: { viewsMax: 3, idleMs: 1000, firstAnswerMs: 100 },
  });
  announced = [];
  catalog.onChange((change) => announced.push(change));
});

test("a name refused by a server is requested again by the next query", async () => {
  views.refuses = true;
  await expect(catalog.service("web")).rejects.toThrow(code("CONTROL_LIMIT"));
  views.contents.set("service/web", new Map());
  expect(await catalog.service("web")).toBeUndefined();
  expect(views.subscriptions).toBe(2);
});

test("a name without a response in time fails, is released, and is requested again by the next query", async () => {
  const failed = expect(catalog.node("n1")).rejects.toThrow(code("DAEMON_NAME_UNAVAILABLE"));
  await clock.advance(100);
  await failed;
  expect(views.open.size).toBe(0);
  views.contents.set("node/n1", new Map());
  expect(await catalog.node("n1")).toBeUndefined();
});

test("a new name does not fail while the agent starts", async () => {
  let isStarting = true;
  const limits = { firstAnswerMs: 100 };
  const early = new ViewCatalog(views, clock, "dc1", { limits, isStarting: () => isStarting });
  const outcome = Promise.resolve(early.node("n1")).catch((error) => error.code);
  await clock.advance(990);
  isStarting = false;
  await clock.advance(99);
  expect(await Promise.race([outcome, Promise.resolve("waits")])).toBe("waits");
  await clock.advance(101);
  expect(await outcome).toBe("DAEMON_NAME_UNAVAILABLE");
});

test("names are released when unused or too many, the longest unused first, and each release is announced", async () => {
  for (const name of ["a", "b", "c", "d"]) views.contents.set(`service/${name}`, new Map());
  for (const name of ["a", "b", "c", "a", "d"]) await catalog.service(name);
  expect([...views.open]).toEqual(["service/a", "service/c", "service/d"]);
  expect(announced).toEqual([{ kind: "service", name: "b" }]);
  await clock.advance(2000);
  expect([views.open.size, announced.length]).toEqual([0, 4]);
  expect(views.forgotten).toHaveLength(4);
});

test("content from an earlier run is used immediately without a server, and with one only when it is silent", async () => {
  views.contents.set("service/web", new Map());
  views.isOld = true;
  views.state = { connected: false };
  expect(await catalog.service("web")).toBeUndefined();
  views.state = { connected: true };
  let answered = false;
  const answer = Promise.resolve(catalog.service("web")).then(() => (answered = true));
  await clock.advance(99);
  expect(answered).toBe(false);
  await clock.advance(1);
  await answer;
});

test("names of an earlier run are opened again, up to the limit, and kept for the next run on close", () => {
  const cached = [
    "fabric",
    "reverse/x",
    "service/0123456789abcdef.policy-peers",
    "service/c1.shop.docker",
    "node/n1",
    "reverse/10.0.0.1",
    "service/web",
  ];
  catalog.warm(cached);
  expect([...views.open]).toEqual(["service/c1.shop.docker", "node/n1", "reverse/10.0.0.1"]);
  catalog.close();
  expect([[...views.open], views.forgotten]).toEqual([[], []]);
});

test("names count as out of date after 5 s without a server, from the time of the loss until it is back", async () => {
  expect(catalog.staleSinceMs()).toBeUndefined();
  const lostAtMs = clock.wallMs();
  views.setConnected(false);
  await clock.advance(4999);
  expect(catalog.staleSinceMs()).toBeUndefined();
  expect(announced).toEqual([]);
  await clock.advance(1);
  expect(catalog.staleSinceMs()).toBe(lostAtMs);
  expect(announced).toEqual([{ kind: "all" }]);
  views.setConnected(true);
  expect(catalog.staleSinceMs()).toBeUndefined();
  expect(announced).toEqual([{ kind: "all" }, { kind: "all" }]);
});

test.each([
  ["its views have caught up", 0, 20],
  ["5 s, if a view never does", 60_000, 4000],
])("names stay out of date after the server's return until %s", async (_, ageMs, waitMs) => {
  catalog = new ViewCatalog(views, clock, "dc1");
  views.contents.set("service/web", new Map());
  await catalog.service("web");
  views.setConnected(false);
  await clock.advance(20_000);
  views.ageMs = 20_000;
  views.setConnected(true);
  await clock.advance(1000);
  expect(catalog.staleSinceMs()).toBeDefined();
  views.ageMs = ageMs;
  await clock.advance(waitMs);
  expect(catalog.staleSinceMs()).toBeUndefined();
});

test("a short loss of the server is not reported", async () => {
  views.setConnected(false);
  await clock.advance(3000);
  views.setConnected(true);
  await clock.advance(60_000);
  expect(catalog.staleSinceMs()).toBeUndefined();
  expect(announced).toEqual([]);
});

test("names count as out of date since the last contact, even if the loss was detected later", async () => {
  const contactAtMs = clock.wallMs() - 3000;
  views.setConnected(false, 3000);
  await clock.advance(1999);
  expect(catalog.staleSinceMs()).toBeUndefined();
  await clock.advance(1);
  expect(catalog.staleSinceMs()).toBe(contactAtMs);
});

test("a server that has lost its store counts as silent until the store is back", async () => {
  const contactAtMs = clock.wallMs() - 5000;
  views.setState({ connected: true, storeSilentMs: 5000 });
  await clock.advance(1000);
  expect(catalog.staleSinceMs()).toBe(contactAtMs);
  views.setState({ connected: true, storeSilentMs: undefined });
  expect(catalog.staleSinceMs()).toBeUndefined();
});

test("a long silence still leaves a grace period to find the next server", async () => {
  const contactAtMs = clock.wallMs() - 60_000;
  views.setConnected(false, 60_000);
  await clock.advance(999);
  expect(catalog.staleSinceMs()).toBeUndefined();
  await clock.advance(1);
  expect(catalog.staleSinceMs()).toBe(contactAtMs);
});

test("the first answer reports old content from an earlier run, but not recent content", async () => {
  views.setConnected(false);
  views.isOld = true;
  views.ageMs = 4999;
  views.contents.set("service/web", new Map());
  await catalog.service("web");
  expect(catalog.staleSinceMs()).toBeUndefined();
  views.ageMs = 5000;
  await catalog.service("web");
  expect(catalog.staleSinceMs()).toBe(clock.wallMs() - 5000);
});

test("content from an earlier run keeps its real age", async () => {
  views.setConnected(false);
  await clock.advance(5000);
  views.isOld = true;
  views.ageMs = 3_600_000;
  views.contents.set("service/web", new Map());
  await catalog.service("web");
  expect(catalog.staleSinceMs()).toBe(clock.wallMs() - 3_600_000);
});

test("the name of a container is left out until its returning node has synced", async () => {
  const item = (address: string, checks: readonly object[]) =>
    [address, { service: { kind: containerNameKind, address, meta: {} }, checks }] as const;
  const items = [item("10.1.0.2", []), item("10.1.1.2", [{ id: syncCheckId, status: "critical" }])];
  views.contents.set(`service/${containerServiceName("db", "web")}`, new Map(items));
  expect(await catalog.container("db", "web", "dc1")).toEqual(["10.1.0.2"]);
});

test.each([
  ["a server", { connected: false, lastContactMs: 0 }],
  ["the store", { connected: true, storeSilentMs: 1000 }],
])("a local container's own name does not wait for %s, but its alias does", async (_, state) => {
  const apply = (view: string) => {
    const tags = view.startsWith("service/db-1.") ? [primaryNameTag] : [];
    const service = { kind: containerNameKind, address: "10.1.0.2", meta: {}, tags };
    return new Map([["own", { service, checks: [] }]]);
  };
  const own = { apply, hasContainer: () => true, onChange: () => () => undefined };
  catalog = new ViewCatalog(views, clock, "dc1", { own });
  views.setState(state);
  expect(catalog.container("db-1", "web", "dc1")).toEqual(["10.1.0.2"]);
  const byAlias = catalog.container("db", "web", "dc1");
  expect(byAlias).toBeInstanceOf(Promise);
  await clock.advance(2000);
  expect(await byAlias).toEqual(["10.1.0.2"]);
});
