/**
 * The nftables table for the ports of etcd. It stays when the server stops, as etcd does.
 *
 * - The filter drops only the first packet of a connection, so a server that leaves can finish its last writes.
 * - A shortcut leads a neighbour's public address to its private one, for a site whose NAT has no hairpin (RFC 4787
 *   section 6). It applies to etcd and to all its clients on this host.
 */
import { familyOf, type Ip } from "../../../../base/addr/index.ts";
import { detach, forEachEvent } from "../../../../base/defects/index.ts";
import { type Kernel, missingCapabilities, openKernel } from "../../../../kernel/index.ts";
import { etcdPorts, etcdTableName as name } from "../../../../store/index.ts";

const removal = `add table inet ${name}\ndelete table inet ${name}\n`;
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

/** Returns an empty text if no table is needed. */
export function scriptOf({ admitted, shortcuts, own }: PortRules): string {
  const ip = (address: Ip) => (familyOf(address) === 4 ? "ip" : "ip6");
  const chain = (title: string, hook: string, rules: readonly string[]) =>
    rules.length === 0 ? [] : [`chain ${title} {`, `type ${hook};`, ...rules, "}"];
  const accepted = [...new Set(admitted)]
    .toSorted()
    .map((from) => `${ports} ${ip(from)} saddr ${from} accept`);
  const filter = [...accepted, `iifname != "lo" ${ports} tcp flags & (syn | ack) == syn drop`];
  const pairs = (Object.entries(shortcuts) as [Ip, Ip][]).filter(([from, to]) =>
    [from, to].every((each) => ip(each) === ip(own)),
  );
  const chains = [
    ...chain("servers", "filter hook input priority -1", admitted ? filter : []),
    ...chain(
      "shortcuts",
      "nat hook output priority -101",
      pairs.map(([from, to]) => `${ip(own)} daddr ${from} ${ports} dnat ${ip(own)} to ${to}`),
    ),
    // The kernel has chosen the source for the public address, which may be on another link.
    ...chain(
      "sources",
      "nat hook postrouting priority 99",
      pairs.map(([, to]) => `${ip(own)} daddr ${to} ${ports} ct status dnat snat ${ip(own)} to ${own}`),
    ),
  ];
  return chains.length === 0 ? "" : `table inet ${name} {\n${chains.join("\n")}\n}\n`;
}

export class PortTable {
  readonly #ending = new AbortController();
  #kernel: Kernel | undefined;
  /** Undefined after another program has changed the table. */
  #applied: string | undefined = "";
  #queue: Promise<unknown> = Promise.resolve();

  /** Does nothing without the privileges, or without a change. @throws errors of `Kernel.nftApply` */
  apply(rules: PortRules): Promise<void> {
    const done = this.#queue.then(() => this.#apply(scriptOf(rules)));
    this.#queue = done.catch(() => undefined);
    return done;
  }

  /** Leaves the table in the kernel. */
  close(): void {
    this.#ending.abort();
    detach(
      "keep the packet filter of etcd's ports",
      this.#queue.then(() => this.#kernel?.close()),
    );
  }

  async #apply(script: string): Promise<void> {
    if (script === this.#applied || this.#ending.signal.aborted || !mayChangeRules()) return;
    this.#kernel ??= this.#watched(openKernel());
    await this.#kernel.nftApply(removal + script);
    this.#applied = script;
  }

  /** A reload of the host's firewall may flush all tables. */
  #watched(kernel: Kernel): Kernel {
    forEachEvent(
      "watch the rules of etcd's ports",
      kernel.events([`nft inet ${name}`], this.#ending.signal),
      () => {
        this.#applied = undefined;
      },
    );
    return kernel;
  }
}

/** Returns the step, if there is a table. */
export async function removePortTable(isDryRun = false): Promise<readonly string[]> {
  if (!mayChangeRules()) return [];
  const kernel = openKernel();
  try {
    if (!(await kernel.nftTable("inet", name))) return [];
    if (!isDryRun) await kernel.nftApply(removal);
    return [`nft delete table inet ${name}`];
  } finally {
    kernel.close();
  }
}
