/** Counts the events of egress by name, and words them as metrics and as the row `egress names` of the status. */

import { type ComponentStatus, counter, gauge, type Metric, statusRow } from "../../api/index.ts";
import type { Clock } from "../../base/clock/index.ts";
import type { OwnedProblem, Problem } from "../../base/problems/index.ts";
import { count, someOf } from "../../base/text/index.ts";
import { gateway4 } from "../../overlay/index.ts";
import type { LossReason } from "./admitted-addresses.ts";
import { egressNameLimits } from "./limits.ts";
import type { Lookup } from "./lookup-table.ts";

export interface EgressFacts {
  /** Number of containers with a rule by name or a limit of queries. */
  readonly containers: number;
  readonly admitted: number;
  /** Names of those that have not asked for an outside name. */
  readonly silent: readonly string[];
  readonly fileProblem: string | undefined;
}

/** `kernel`: the reply was sent before the kernel had the address. */
export type Mishap = LossReason | "kernel";

const { admittedPerContainerMax, admittedPerNodeMax, limitShownMs } = egressNameLimits;

/** The labels of the metric. */
const labels: Readonly<Record<Mishap, string>> = {
  container: "container-limit",
  node: "node-limit",
  kernel: "kernel",
  inside: "inside",
};

export class EgressReport {
  readonly #clock: Clock;
  readonly #mishaps = new Map<Mishap, { total: number; atMs: number; container: string; lookup: Lookup }>();
  readonly #ofTenants = new Map<string, { readonly name: string; readonly atMs: number }>();
  readonly #queries = { refused: 0, audited: 0 };
  readonly #lastQuery: { refused?: string; audited?: string } = {};

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  noteQuery(verdict: "refused" | "audited", container: string, name: string): void {
    this.#queries[verdict]++;
    this.#lastQuery[verdict] = `${name} by ${container}`;
  }

  /** Returns the latest fault of each tenant, while it is recent. */
  tenantProblems(): OwnedProblem[] {
    for (const [tenant, { atMs }] of this.#ofTenants)
      if (this.#clock.monotonicMs() - atMs >= limitShownMs) this.#ofTenants.delete(tenant);
    return [...this.#ofTenants].map(([tenant, { name }]) => ({
      tenant,
      code: "egress-names-failing",
      entry: name,
    }));
  }

  noteMishap(kind: Mishap, container: string, lookup: Lookup, tenant?: string): void {
    if (tenant !== undefined && kind !== "inside")
      this.#ofTenants.set(tenant, {
        name: `${lookup.name} for ${container}`,
        atMs: this.#clock.monotonicMs(),
      });
    const total = (this.#mishaps.get(kind)?.total ?? 0) + 1;
    this.#mishaps.set(kind, { total, atMs: this.#clock.monotonicMs(), container, lookup });
  }

  /** Empty while no container of the node has such a policy. */
  components({ containers, admitted, silent, fileProblem }: EgressFacts): readonly ComponentStatus[] {
    if (containers === 0) return [];
    const code = "egress-names-failing";
    const problems: Problem[] = [];
    const notes: string[] = [];
    for (const [kind, { atMs, container, lookup }] of this.#mishaps) {
      if (this.#clock.monotonicMs() - atMs >= limitShownMs) continue;
      const { name, destination } = lookup;
      const max = kind === "node" ? admittedPerNodeMax : admittedPerContainerMax;
      // The operator did not cause an answer that points inside, so it is no fault of the node.
      if (kind !== "inside") problems.push({ code, facts: { kind, container, name, max } });
      else
        notes.push(
          `${name} gave ${container} the internal address ${destination}, which no name admits; allow it with a selector or an ipBlock`,
        );
    }
    if (fileProblem !== undefined) problems.push({ code, facts: { kind: "file", error: fileProblem } });
    const { refused, audited } = this.#queries;
    const findings = [
      `${count(admitted, "address", "addresses")} admitted by name for ${count(containers, "container")}`,
      ...notes,
      silent.length > 0 &&
        `no lookup yet by ${someOf(silent)}; these policies work only with ${gateway4} as the container's DNS server`,
      refused > 0 && `${count(refused, "query", "queries")} refused, last ${this.#lastQuery.refused}`,
      audited > 0 &&
        `${count(audited, "query", "queries")} would be refused, last ${this.#lastQuery.audited}`,
    ];
    return [
      statusRow("egress names", problems, {
        lead: findings.filter(Boolean).join("; "),
        details: { containers, admitted, silent, refusedQueries: refused, auditedQueries: audited },
      }),
    ];
  }

  metrics(admitted: number): readonly Metric[] {
    return [
      gauge(
        "heddle.egress_names.addresses",
        "Pairs of a name and an address that containers may reach",
        admitted,
      ),
      counter(
        "heddle.egress_names.missed.addresses.total",
        "Addresses of allowed names that were displaced at a limit, late in the kernel, or internal",
        Object.entries(labels).map(([kind, label]) => ({
          value: this.#mishaps.get(kind as Mishap)?.total ?? 0,
          labels: { reason: label },
        })),
      ),
      counter(
        "heddle.egress_names.limited.queries.total",
        "Queries for names that a policy does not allow; in audit mode they are answered",
        Object.entries(this.#queries).map(([verdict, value]) => ({ value, labels: { verdict } })),
      ),
    ];
  }
}
