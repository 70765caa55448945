/**
 * The nftables table for the ports of etcd. It stays when the server stops, as etcd does.
 *
 * - The filter drops only the first packet of a connection, so a server that leaves can finish its last writes.
 * - A shortcut leads a neighbour's public address to its private one, for a site whose NAT has no hairpin (RFC 4787
 *   section 6). It applies to etcd and to all its clients on this host.
 */
import { familyOf, type Ip } from "../../../../base/addr/index.ts";
import { systemClock } from "../../../../base/clock/index.ts";
import { detach } from "../../../../base/defects/index.ts";
import { type Kernel, missingCapabilities, openKernel } from "../../../../kernel/index.ts";
import { baseChain, coreTables, removeTables, type Table, TableKeeper } from "../../../../overlay/index.ts";
import { etcdPorts } from "../../../../store/index.ts";

const ports = `tcp dport { ${Object.values(etcdPorts).join(", ")} }`;

export interface PortRules {
  /** The only hosts that may connect; undefined leaves the ports open. */
  readonly admitted: readonly Ip[] | undefined;
  /** Public address → private address. */
  readonly shortcuts: Readonly<Record<string, Ip>>;
  /** The address on which this member listens. */
  readonly own: Ip;
}

export function mayChangeRules(): boolean {
  return missingCapabilities().length === 0;
}

/** Returns no table if none is needed. */
export function portTables({ admitted, shortcuts, own }: PortRules): readonly Table[] {
  const ip = (address: Ip) => (familyOf(address) === 4 ? "ip" : "ip6");
  const accepted = [...new Set(admitted)]
    .toSorted()
    .map((from) => `${ports} ${ip(from)} saddr ${from} accept`);
  const filter = [...accepted, `iifname != "lo" ${ports} tcp flags & (syn | ack) == syn drop`];
  const pairs = (Object.entries(shortcuts) as [Ip, Ip][]).filter(([from, to]) =>
    [from, to].every((each) => ip(each) === ip(own)),
  );
  const parts = [
    baseChain({ name: "servers", hook: "input", priority: -1 }, admitted ? filter : []),
    baseChain(
      { name: "shortcuts", type: "nat", hook: "output", priority: -101 },
      pairs.map(([from, to]) => `${ip(own)} daddr ${from} ${ports} dnat ${ip(own)} to ${to}`),
    ),
    // The kernel has chosen the source for the public address, which may be on another link.
    baseChain(
      { name: "sources", type: "nat", hook: "postrouting", priority: 99 },
      pairs.map(([, to]) => `${ip(own)} daddr ${to} ${ports} ct status dnat snat ${ip(own)} to ${own}`),
    ),
  ].filter(({ rules }) => rules.length > 0);
  return parts.length === 0 ? [] : [{ ...coreTables.etcd, parts }];
}

export class PortTable {
  #opened: { readonly kernel: Kernel; readonly keeper: TableKeeper } | undefined;
  #isClosed = false;

  /** Does nothing without the privileges, or before the first rule. @throws errors of `TableKeeper.apply` */
  async apply(rules: PortRules): Promise<void> {
    const tables = portTables(rules);
    if (this.#isClosed || (!this.#opened && tables.length === 0) || !mayChangeRules()) return;
    if (!this.#opened) {
      const kernel = openKernel();
      this.#opened = { kernel, keeper: new TableKeeper({ kernel, tables: [coreTables.etcd] }) };
      // The repair waits for the member's next call, because `removePortTable` counts as another program.
      this.#opened.keeper.follow(systemClock, () => undefined);
    }
    await this.#opened.keeper.apply(tables);
  }

  /** Leaves the table in the kernel. */
  close(): void {
    this.#isClosed = true;
    const { kernel, keeper } = this.#opened ?? {};
    detach(
      "keep the packet filter of etcd's ports",
      keeper?.close().then(() => kernel?.close()),
    );
  }
}

/** Returns the step, if there is a table. */
export async function removePortTable(isDryRun = false): Promise<readonly string[]> {
  if (!mayChangeRules()) return [];
  const kernel = openKernel();
  try {
    return await removeTables(kernel, [coreTables.etcd], isDryRun);
  } finally {
    kernel.close();
  }
}
