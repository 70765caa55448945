/**
 * Three linked datacenters under random partitions. In each, `web` gets a new address twice a second and sometimes
 * disappears. Every answer by HTTP and DNS is compared with that history. The first two partitions cut one pair and one
 * whole datacenter, and last until the status was judged.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { linkLimits } from "../../../control/index.ts";
import { failbackLimits } from "../../../registry/index.ts";
import type { Clouds } from "../../lab/clouds.ts";
import { Datacenter, dig } from "../../lab/datacenters.ts";
import { Random } from "../simulation/random.ts";
import type { Outage, StatusResult, StatusWatch } from "../status/watch.ts";
import { History } from "./history.ts";
import { partitionOf, watchLinks } from "./link-status.ts";

/** Time for a server's update to reach the DNS of its agent. Ages in HTTP get no such allowance. */
const deliveryMs = 1000;
/** Maximum age of a DNS answer without a notice. */
const freshMs = linkLimits.linkStaleAfterMs + deliveryMs;
/** A link must work this long after the end of a partition. */
const recoveryMs = 10_000;

interface Site {
  readonly dc: Datacenter;
  readonly history: History;
}

/** Undefined: the datacenter is reported as unreachable. */
type Answer = { readonly address: string; readonly asOfMs: number; readonly isStale: boolean } | undefined;

export class Partitions {
  readonly counts = {
    partitions: 0,
    fresh: 0,
    stale: 0,
    unreachable: 0,
    plain: 0,
    failedOver: 0,
    ageMaxMs: 0,
  };
  readonly wrong: string[] = [];
  status: StatusResult = { outages: [], verdicts: [] };
  readonly #clouds: Clouds;
  readonly #sites: readonly Site[];
  readonly #endMs: number;
  /** Pair of datacenters → its last period of partitions without time to recover in between. */
  readonly #outages = new Map<string, { readonly fromMs: number; untilMs: number }>();

  static async run(
    clouds: Clouds,
    seed: number,
    durationMs: number,
    log: (line: string) => void,
  ): Promise<Partitions> {
    const all = await Datacenter.three(clouds);
    for (const dc of all) {
      dc.heddle("export", "add", "web");
      for (const other of all) if (other !== dc) dc.link(other);
    }
    const sites = all.map((dc) => ({ dc, history: new History() }));
    const watch = await watchLinks(all, log);
    const run = new Partitions(clouds, sites, Date.now() + durationMs);
    const loops = sites.flatMap((site, at) => [
      run.#write(site, at + 1, new Random(seed + at + 1)),
      run.#read(site),
    ]);
    try {
      await Promise.all([run.#partition(new Random(seed), watch), ...loops]);
      run.status = await watch.finish();
      return run;
    } finally {
      await watch.stop();
    }
  }

  private constructor(clouds: Clouds, sites: readonly Site[], endMs: number) {
    this.#clouds = clouds;
    this.#sites = sites;
    this.#endMs = endMs;
  }

  async #partition(random: Random, watch: StatusWatch): Promise<void> {
    const [first, second, third] = this.#sites as [Site, Site, Site];
    await watch.during([this.#outage(first, [second])]);
    await watch.during([this.#outage(third, [first, second])]);
    // The run ends with working links.
    const leftMs = () => this.#endMs - 2 * recoveryMs - Date.now();
    while (leftMs() > 0) {
      const site = random.pick(this.#sites);
      const others = this.#sites.filter((each) => each !== site);
      const outage = this.#outage(site, random.chance(0.5) ? others : [random.pick(others)]);
      const effect = watch.recorded(outage, outage);
      await effect.begin(0);
      const outlastsCopy = this.counts.partitions % 10 === 3;
      await sleep(
        Math.max(
          0,
          Math.min(leftMs(), random.between(500, 15_000) + (outlastsCopy ? linkLimits.linkKeepMs : 0)),
        ),
      );
      await effect.end();
      await sleep(random.between(500, 12_000));
    }
  }

  #outage(site: Site, others: readonly Site[]): Outage {
    let periods: { untilMs: number }[] = [];
    return {
      ...partitionOf(
        site.dc.name,
        others.map(({ dc }) => dc.name),
      ),
      begin: () => {
        this.counts.partitions++;
        periods = others.map((other) => this.#cut(site, other));
      },
      end: () => {
        this.#clouds.heal();
        for (const period of periods) period.untilMs = Date.now() + recoveryMs;
      },
    };
  }

  #cut(a: Site, b: Site) {
    const outage = { fromMs: this.#outageAt(a, b, Date.now())?.fromMs ?? Date.now(), untilMs: Infinity };
    this.#outages.set(pairOf(a, b), outage);
    this.#clouds.cut(a.dc.cloud, b.dc.cloud);
    return outage;
  }

  #outageAt(a: Site, b: Site, atMs: number) {
    const outage = this.#outages.get(pairOf(a, b));
    return outage && outage.untilMs > atMs ? outage : undefined;
  }

  async #write({ dc, history }: Site, number: number, random: Random): Promise<void> {
    const put = (verb: string, body: object) =>
      dc.api.json("PUT", `/v1/catalog/${verb}`, { Node: "external", ...body });
    for (let version = 1; Date.now() < this.#endMs; version++) {
      const Address = `10.${number}.${version >> 8}.${version & 255}`;
      const Service = { Service: "web", Address, Meta: { "heddle-failover": "nearest" } };
      await history.record(Address, () => put("register", { Address: "192.0.2.1", Service }));
      await sleep(500);
      if (!random.chance(0.03)) continue;
      await history.record("", () => put("deregister", { ServiceID: "web" }));
      await sleep(random.between(500, 15_000));
    }
  }

  async #read(from: Site): Promise<void> {
    while (Date.now() < this.#endMs) {
      for (const to of this.#sites.filter((each) => each !== from))
        for (const ask of [byHttp, byDns]) {
          const askedMs = Date.now();
          const answer = await ask(from.dc, to.dc.name);
          this.#note(
            this.#judge(from, to, askedMs, answer),
            `${from.dc.name} reads ${to.dc.name} ${ask.name}`,
            answer,
          );
        }
      const askedMs = Date.now();
      const answer = await byDns(from.dc);
      this.#note(this.#judgePlain(from, askedMs, answer), `${from.dc.name} reads the plain name`, answer);
      await sleep(700);
    }
  }

  /** Returns why the answer is wrong. */
  #judge(from: Site, to: Site, askedMs: number, answer: Answer): string | undefined {
    const outage = this.#outageAt(from, to, askedMs);
    if (!answer) {
      this.counts.unreachable++;
      return outage && Date.now() - outage.fromMs > linkLimits.linkKeepMs - freshMs
        ? undefined
        : "the copy was dropped early";
    }
    const ageMs = askedMs - answer.asOfMs;
    this.counts[answer.isStale ? "stale" : "fresh"]++;
    this.counts.ageMaxMs = Math.max(this.counts.ageMaxMs, ageMs);
    if (!to.history.had(answer.address, answer.asOfMs)) return "older than stated";
    if (ageMs > linkLimits.linkKeepMs + deliveryMs) return "the copy was kept too long";
    return !outage && ageMs > recoveryMs ? "the link did not recover" : undefined;
  }

  #judgePlain(from: Site, askedMs: number, answer: Answer): string | undefined {
    this.counts.plain++;
    if (!answer) return "no answer";
    const { address, asOfMs } = answer;
    if (address === "") {
      const reachable = this.#sites.filter((site) => !this.#outageAt(from, site, askedMs));
      return reachable.every(({ history }) => history.had("", asOfMs)) ? undefined : "no failover";
    }
    const source = this.#sites.find(({ history }) => history.had(address, asOfMs));
    if (!source) return "older than stated";
    if (source === from) return undefined;
    this.counts.failedOver++;
    return from.history.had("", askedMs - failbackLimits.failbackMs - freshMs) ? undefined : "no failback";
  }

  #note(fault: string | undefined, question: string, answer: Answer): void {
    if (fault) this.wrong.push(`${Date.now()} ${question}: ${fault}: ${JSON.stringify(answer)}`);
  }
}

function pairOf(a: Site, b: Site): string {
  return [a.dc.name, b.dc.name].sort().join();
}

async function byHttp(from: Datacenter, datacenter: string): Promise<Answer> {
  const askedMs = Date.now();
  const { status, headers, body } = await from.api.exchange(
    "GET",
    `/v1/catalog/service/web?dc=${datacenter}`,
  );
  if (status !== 200) return undefined;
  return {
    address: JSON.parse(body.toString())[0]?.ServiceAddress ?? "",
    asOfMs: askedMs - Number(headers["x-consul-lastcontact"]),
    isStale: headers["x-consul-knownleader"] === "false",
  };
}

async function byDns(from: Datacenter, datacenter?: string): Promise<Answer> {
  const askedMs = Date.now();
  const { status, data, asOfMs } = await dig(
    from.edge,
    `web.service.${datacenter ? `${datacenter}.` : ""}consul`,
  );
  if (status !== "NOERROR" && status !== "NXDOMAIN") return undefined;
  return { address: data.join(), asOfMs: asOfMs ?? askedMs - freshMs, isStale: asOfMs !== undefined };
}
