/**
 * Collects the problems that this node has with the entries of tenants, for its report. It is loaded with the first tenant.
 *
 * Always holds: a problem counts from its second consecutive reading, like a row of the status. Without a problem the report
 * gets nothing. The shares stay within `bytesMax`, and have the first problem of every tenant before any second one.
 */
import type { RightsSource } from "../../../api/index.ts";
import { type Clock, every, type Timer } from "../../../base/clock/index.ts";
import type { Fault } from "../../../base/errors/index.ts";
import { type Advice, type OwnedProblem, type Problem, wordsOf } from "../../../base/problems/index.ts";
import { problemsByCode, TenantView, wordsForOwner } from "../../../base/tenancy/index.ts";
import { compareText } from "../../../base/text/index.ts";
import type { EndpointService } from "../../../plugins/index.ts";
import type { AgentState } from "../../../registry/index.ts";
import { reportLimits } from "../../process/limits.ts";
import type { Log } from "../../process/log.ts";
import { limitedOfTenants } from "../../process/status/limited-clients.ts";
import type { Owners, TenantHooks } from "./hooks.ts";

/** The part of `reportMaxBytes` that all tenants share. */
const bytesMax = 16 * 1024;
const problemsPerTenantMax = 6;
const textCharsMax = 300;

export interface TenantReportOptions {
  readonly hooks: readonly TenantHooks[];
  readonly dataplane: {
    readonly view: Pick<Owners, "tenancy">;
    readonly endpoints: { readonly cutOff: Pick<EndpointService["cutOff"], "list"> };
  };
  readonly registrations: {
    readonly state: Pick<AgentState, "service">;
    /** Returns the services that the servers refuse, by ID. */
    refused(): ReadonlyMap<string, Fault>;
  };
  readonly rights: { readonly ofRequest: RightsSource };
  readonly connection: { reportChanged(): void };
  readonly clock: Clock;
  readonly log: Pick<Log, "debug">;
}

export class TenantReport {
  shares: Readonly<Record<string, unknown>> = {};
  readonly #options: TenantReportOptions;
  #timer: Timer | undefined;
  #previous: ReadonlySet<string> = new Set();

  constructor(options: TenantReportOptions) {
    this.#options = options;
  }

  start(): void {
    this.#timer = every(reportLimits.reportEveryMs, this.#options.clock, () => this.read());
  }

  stop(): void {
    this.#timer?.cancel();
  }

  async read(): Promise<void> {
    const found = this.#options.dataplane.view.tenancy.isEmpty ? [] : await this.#find();
    const keyOf = ({ tenant, code }: OwnedProblem) => `${tenant} ${code}`;
    const shares = sharesOf(found.filter((each) => this.#previous.has(keyOf(each))));
    this.#previous = new Set(found.map(keyOf));
    if (JSON.stringify(shares) === JSON.stringify(this.shares)) return;
    this.shares = shares;
    this.#options.connection.reportChanged();
  }

  async #find(): Promise<OwnedProblem[]> {
    const { hooks, dataplane, rights, clock, log } = this.#options;
    const { tenancy } = dataplane.view;
    const owners = ownersIn(tenancy);
    const found = [...this.#refused(), ...this.#cutOff()];
    for (const part of hooks)
      try {
        if (part.tenantProblems) found.push(...(await part.tenantProblems(owners)));
      } catch (error) {
        // The part's own row fails for the same reason, and the other parts still count.
        log.debug({ error }, "read the problems of tenants");
      }
    return [...found, ...(await limitedOfTenants(clock, rights.ofRequest, tenancy))];
  }

  #refused(): OwnedProblem[] {
    const { registrations, dataplane } = this.#options;
    const { tenancy } = dataplane.view;
    return [...registrations.refused()].flatMap(([id, { summary, fix }]) => {
      const service = registrations.state.service(id);
      const tenant = tenancy.ofName(service?.name ?? "");
      // Any other service is the operator's.
      if (tenant === undefined || tenant !== tenancy.ofAddress(service?.address)) return [];
      return { tenant, code: "catalog-not-synced", facts: { kind: "service", summary, fix } };
    });
  }

  /** A network of the same name may have been that of an earlier tenant. */
  #cutOff(): OwnedProblem[] {
    const { dataplane, clock } = this.#options;
    const { tenancy } = dataplane.view;
    return dataplane.endpoints.cutOff.list().flatMap(({ name, network, atMs = 0 }) => {
      const tenant = tenancy.ofNetwork(network);
      const isOwn = tenant && new TenantView(tenant, tenancy).owned(network, atMs, clock.wallMs());
      return isOwn ? { tenant, code: "containers-cut-off", entry: name } : [];
    });
  }
}

export function ownersIn(tenancy: Owners["tenancy"]): Owners {
  return {
    tenancy,
    each: (items, ownerOf, examine) =>
      [...Map.groupBy(items, ownerOf)].flatMap(([tenant, own]) =>
        tenant === undefined
          ? []
          : examine(own, tenant).flatMap(({ problems = [] }) =>
              problems.map((each) => ({ ...each, tenant })),
            ),
      ),
  };
}

/** Returns the shares `tenant-entries` and `tenant-problems`. The tenants take turns within the size limit. */
export function sharesOf(found: readonly OwnedProblem[]): Record<string, Record<string, object[]>> {
  const lists = [...Map.groupBy(found, ({ tenant }) => tenant)]
    .flatMap(([tenant, own]) => (tenant === undefined ? [] : { tenant, items: itemsOf(own) }))
    .toSorted((a, b) => compareText(a.tenant, b.tenant));
  const shares = new Map<string, Map<string, object[]>>();
  let bytes = 0;
  for (let turn = 0; turn < problemsPerTenantMax; turn++)
    for (const { tenant, items } of lists) {
      const item = items[turn];
      if (!item) continue;
      const size = Buffer.byteLength(JSON.stringify({ [tenant]: [item] }));
      if (bytes + size > bytesMax) continue;
      bytes += size;
      const name = "names" in item ? "tenant-entries" : "tenant-problems";
      const share = shares.get(name) ?? new Map<string, object[]>();
      shares.set(name, share.set(tenant, [...(share.get(tenant) ?? []), item]));
    }
  return Object.fromEntries([...shares].map(([name, share]) => [name, Object.fromEntries(share)]));
}

/** Lists the first problem of each code before any second one. */
function itemsOf(own: readonly OwnedProblem[]): object[] {
  const cut = (text: string) =>
    text.length > textCharsMax ? `${text.slice(0, textCharsMax).toWellFormed()}…` : text;
  const itemOf = (problem: OwnedProblem) => {
    const { code, entry } = problem;
    if (entry !== undefined) return { code, names: cut(entry) };
    const { summary, fix } = wordsOf(problem as Problem | Advice);
    return { ...(code && { code }), summary: cut(summary), fix };
  };
  const byCode = problemsByCode(own.filter(wordsForOwner)).map((alike) => alike.map(itemOf));
  return [...byCode.flatMap((items) => items.slice(0, 1)), ...byCode.flatMap((items) => items.slice(1))];
}
