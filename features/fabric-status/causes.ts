/** Keeps the consequences of a problem out of the status, so that one cause is one problem with one fix. Pure. */

import { type ProblemCode, traitsOf } from "../../base/problems/index.ts";
import { splitHostPort } from "../../control/index.ts";
import type { FailingRow } from "../../daemon/process/index.ts";
import type { ExpectedServer, WatchedStore } from "../../daemon/server/index.ts";
import { type CutLinks, cutLinks } from "./cut-links.ts";

interface Node {
  readonly name: string;
  readonly underlay: readonly string[];
  readonly isLive: boolean;
  readonly isInMaintenance: boolean;
  readonly status: { readonly rows: readonly FailingRow[] } | undefined;
}

/** The codes that each machine has, whoever has observed them. */
export class Causes {
  readonly cuts: CutLinks;
  readonly #all = new Set<string>();

  constructor(servers: readonly ExpectedServer[], nodes: readonly Node[], store: WatchedStore) {
    this.cuts = cutLinks(servers);
    const report = (reporter: string, rows: readonly FailingRow[] = []) => {
      for (const { code, subject = reporter } of rows) this.#add(code, subject);
    };
    for (const { name, rows } of servers) report(name, rows);
    for (const { name, status } of nodes) report(name, status?.rows);
    for (const { name, state } of servers) if (state === "missing") this.#add("server-missing", name);
    // Without the store nobody can publish the end of a node or a server, but its member is silent.
    const silent = store.members.filter(({ state }) => store.state === "lost" && state === "silent");
    const hosts = new Set(
      silent.flatMap(({ address, server }) => (server ? [] : splitHostPort(address).host)),
    );
    for (const { server } of silent) if (server) this.#add("machine-down", server);
    const names = servers.map(({ name }) => name.toLowerCase());
    for (const { name, isLive, isInMaintenance, underlay } of nodes) {
      // Servers that share a name are no single machine.
      const isServer = names.filter((each) => each === name.toLowerCase()).length === 1;
      const hasStopped = this.has("server-missing", name) || this.has("etcd-member-down", name);
      if ((isServer && hasStopped && !isLive && !isInMaintenance) || underlay.some((ip) => hosts.has(ip)))
        this.#add("machine-down", name);
    }
  }

  has(code: ProblemCode, machine: string): boolean {
    return this.#all.has(keyOf(code, machine));
  }

  /** Returns true if the machine has another problem from which this one follows. */
  explain(code: ProblemCode, machine: string): boolean {
    return traitsOf(code).explainedBy?.some((cause) => this.has(cause, machine)) ?? false;
  }

  #add(code: ProblemCode, machine: string): void {
    this.#all.add(keyOf(code, machine));
  }
}

function keyOf(code: ProblemCode, machine: string): string {
  return `${code} ${machine.toLowerCase()}`;
}
