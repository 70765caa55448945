/**
 * Gives both twins the parts of a seed, sends the same traffic through them, and returns the differences.
 *
 * The nodes keep running from seed to seed. Before each seed, the cache must serve the bare host again, so every part meets
 * a working cache and connections that it has cached. The agent needs some seconds to notice a part. A round with differences
 * is therefore repeated with more patience, and only those of the last round count.
 */
import { setImmediate as nextTurn } from "node:timers/promises";
import { waitFor } from "../lab/command.ts";
import { type Part, randomOf } from "./parts/part.ts";
import { freePort, udpPorts } from "./ports.ts";
import { type Route, Site } from "./site.ts";
import { type Connection, type Ending, endings, Traffic } from "./traffic.ts";
import { openTwins, type Twin, type Twins } from "./twins.ts";
import {
  type Facts,
  hitsOf,
  installWitnesses,
  lastingPorts,
  resetWitnesses,
  witnessed,
} from "./witnesses.ts";

export interface Verdict {
  readonly differences: readonly string[];
  /** The differences of earlier rounds. */
  readonly passing: readonly (readonly string[])[];
  /** The packets that the cache has forwarded in the last round. */
  readonly hits: number;
}

interface Side {
  readonly site: Site;
  readonly traffic: Traffic;
}

interface Call {
  readonly name: string;
  readonly ending: Ending;
  readonly connection: Connection;
}

/** How long each round waits for the twins to agree. */
const patienceMs = [2000, 3000, 5000, 10_000, 60_000];
/** Each retransmission to a vanished peer restores the long timeout for a moment, and the first ones come quickly. */
const retransmissionsMs = 12_000;
/** The cache learns a UDP flow from one datagram in 32. */
const datagramsPerFlow = 150;
const allEndings = Object.keys(endings) as Ending[];

export class Comparison {
  readonly #twins: Twins;
  readonly #ends: readonly { readonly twin: Twin; readonly traffic: Traffic }[];
  readonly #patienceMs: readonly number[];

  /** `program` is the `heddle` of the previous release, whose differences are expected, and get little patience. */
  static async open(program?: string): Promise<Comparison> {
    return new Comparison(await openTwins(program), program ? [2000, 8000] : patienceMs);
  }

  private constructor(twins: Twins, patience: readonly number[]) {
    this.#twins = twins;
    this.#patienceMs = patience;
    this.#ends = [twins.cached, twins.plain].map((twin) => ({ twin, traffic: new Traffic(twin) }));
    for (const { twin } of this.#ends) installWitnesses(twin);
  }

  async run(seed: number, parts: readonly Part[]): Promise<Verdict> {
    const sides = this.#ends.map(({ twin, traffic }) => ({ site: new Site(twin), traffic }));
    try {
      await this.#ready(sides, "the bare host", true);
      // A new uplink ends masqueraded connections, and a second one changes the published address.
      const isInside = ({ from, to }: Route) => from !== "outside" && to !== "outside";
      const older = sides.map((side) => call(side, side.site.routes.filter(isInside), "older connection"));
      await waitFor("the older connections", () => older.flat().every(isDone));
      for (const { site } of sides) for (const part of parts) part.apply(site, randomOf(seed, part.name));
      await this.#ready(
        sides,
        "this host",
        parts.every(({ isServed }) => isServed),
        older.flat(),
      );
      return await this.#rounds(sides, older);
    } finally {
      for (const { traffic } of sides) traffic.hangUp();
      for (const { site } of sides) site.restore();
    }
  }

  async dispose(): Promise<void> {
    for (const { traffic } of this.#ends) traffic.close();
    await this.#twins.cluster.dispose();
  }

  async #rounds(sides: readonly Side[], older: readonly (readonly Call[])[]): Promise<Verdict> {
    const all: string[][] = [];
    let hits = 0;
    for (const [round, waitMs] of this.#patienceMs.entries()) {
      const before = await hitsOf(this.#twins.cached);
      const isLast = round === this.#patienceMs.length - 1;
      all.push(await compareRound(sides, round, waitMs, isLast));
      hits = (await hitsOf(this.#twins.cached)) - before;
      for (const { traffic } of sides) traffic.hangUp(older.flat().map(({ connection }) => connection));
      if (all.at(-1)?.length === 0) break;
    }
    const last = all.pop() ?? [];
    // These can end only once, so they wait until the agent has had its time.
    const ofOlder = await compareEndings(sides, older, Math.max(...this.#patienceMs), true);
    return { differences: [...last, ...ofOlder], passing: all, hits };
  }

  /** Waits until every route works without the cache, and if `isServed`, until the cache serves each route of Heddle. */
  async #ready(
    sides: readonly Side[],
    host: string,
    isServed: boolean,
    kept: readonly Call[] = [],
  ): Promise<void> {
    for (const { site, traffic } of sides)
      for (const route of site.routes) {
        const needsHits = isServed && site.twin === this.#twins.cached && route.to !== "guest";
        const count = needsHits ? datagramsPerFlow : 1;
        const flow = traffic.datagrams(route, freePort);
        const what = `${needsHits ? "the cache to serve" : `an echo through ${site.twin.host.name} for`} ${route.name} on ${host}`;
        await waitFor(what, async () => {
          const before = needsHits ? await hitsOf(this.#twins.cached) : 0;
          for (let number = 0; number < count; number++) await nextTurn(flow.send(number));
          // More than one direction can have.
          return (
            flow.echoed.length > 0 &&
            (!needsHits || (await hitsOf(this.#twins.cached)) - before > count * 1.2)
          );
        });
      }
    for (const { traffic } of sides) traffic.hangUp(kept.map(({ connection }) => connection));
  }
}

/** Returns at the first kind of difference, unless it `isThorough`. */
async function compareRound(
  sides: readonly Side[],
  round: number,
  waitMs: number,
  isThorough: boolean,
): Promise<string[]> {
  for (const { site } of sides) resetWitnesses(site);
  const arrivals: (() => Facts)[] = [];
  for (const side of sides) arrivals.push(await sendDatagrams(side, round));
  const differences = await agree(() => arrivals.map((facts) => facts()), waitMs);
  if (differences.length > 0 && !isThorough) return differences;

  const calls = sides.map((side) => call(side, side.site.routes, "connection"));
  const isComplete = await holds(() => calls.flat().every(isDone), waitMs + retransmissionsMs);
  if (!isComplete && calls.at(-1)?.some((each) => !isDone(each)))
    differences.push("connections stall without the cache");
  // A vanished peer matters while the flow is cached, so the endings follow at once.
  differences.push(...(await compareEndings(sides, calls, waitMs, isThorough)));
  if (differences.length > 0 && !isThorough) return differences;
  return [...differences, ...(await agree(() => sides.map(({ site }) => witnessed(site)), waitMs))];
}

async function sendDatagrams({ site, traffic }: Side, round: number): Promise<() => Facts> {
  const flows = site.routes.flatMap((route) =>
    Object.entries(udpPorts).map(([kind, port]) => ({
      name: `${route.name}, ${kind} datagrams`,
      flow: traffic.datagrams(route, port + round),
    })),
  );
  for (let number = 0; number < datagramsPerFlow; number++) {
    for (const { flow } of flows) flow.send(number);
    await nextTurn();
  }
  const tally = (numbers: readonly number[]) =>
    `${numbers.length} (sum ${numbers.reduce((sum, each) => sum + each, 0)})`;
  return () =>
    new Map(
      flows.map(({ name, flow }) => [
        name,
        `${tally(flow.arrived)} arrive from ${[...flow.sources].join() || "nowhere"}, ${tally(flow.echoed)} return`,
      ]),
    );
}

function call({ traffic }: Side, routes: readonly Route[], noun: string): Call[] {
  return routes.flatMap((route) =>
    allEndings.map((ending) => ({
      name: `${route.name}, ${noun}, ${ending}`,
      ending,
      connection: traffic.connect(route),
    })),
  );
}

function isDone({ connection }: Call): boolean {
  return connection.pending === 0;
}

async function compareEndings(
  sides: readonly Side[],
  calls: readonly (readonly Call[])[],
  waitMs: number,
  isThorough: boolean,
): Promise<string[]> {
  for (const { ending, connection } of calls.flat().filter(isDone)) endings[ending](connection);
  const outcome = ({ connection: { pending, events } }: Call) =>
    [pending > 0 ? "stalls" : "complete", ...[...events].toSorted()].join(", ");
  // Both twins agree at first, while no ending has arrived.
  const isSilent = ({ ending, connection }: Call) => /FIN|reset/.test(ending) && connection.events.size < 2;
  await holds(() => !calls.at(-1)?.some(isSilent), waitMs);
  const differences = await agree(
    () => calls.map((all) => new Map(all.map((each) => [each.name, outcome(each)]))),
    waitMs,
  );
  if (differences.length > 0 && !isThorough) return differences;

  const tracked = () =>
    sides.map(({ site }, index) => {
      const lasting = lastingPorts(site.twin);
      const classOf = ({ port }: Connection) => (lasting.has(port) ? "days" : "minutes at most");
      return new Map(
        calls[index]?.map(({ name, connection }) => [`${name}, in conntrack`, classOf(connection)]),
      );
    });
  return [...differences, ...(await agree(tracked, waitMs + retransmissionsMs))];
}

/** Waits until the facts of both twins are equal. Returns the differences that remain. */
async function agree(read: () => readonly Facts[], waitMs: number): Promise<string[]> {
  const differences = () => {
    const [cached, plain] = read();
    return [...new Set([...(cached?.keys() ?? []), ...(plain?.keys() ?? [])])]
      .filter((key) => cached?.get(key) !== plain?.get(key))
      .map((key) => `${key}: ${cached?.get(key) ?? "none"}; without the cache: ${plain?.get(key) ?? "none"}`);
  };
  return (await holds(() => differences().length === 0, waitMs)) ? [] : differences();
}

function holds(condition: () => boolean, waitMs: number): Promise<boolean> {
  return waitFor("a condition", condition, waitMs).catch(() => false);
}
