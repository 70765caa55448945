/**
 * The nftables table that leads the clients of Consul's ports to Heddle's spare ports. Pure.
 *
 * It rewrites ports without NAT: after every filter on the way in, and before connection tracking on the way out. The host's
 * firewall and its NAT rules therefore see only Consul's ports, and apply as before. Other machines never reach a spare port.
 */
import { type HostPort, isWildcard } from "../../../daemon/index.ts";
import { baseChain, namedSet, oneGroup, type Table } from "../../../overlay/index.ts";
import { declared } from "../declared.ts";
import { ownSources } from "../host/local-consul.ts";
import { spareOffset } from "../host/places.ts";

export interface RedirectedPorts {
  /** Consul's listeners. */
  readonly http: readonly HostPort[];
  readonly dns: readonly HostPort[];
  /** All spare ports on which Heddle listens. */
  readonly spare: readonly number[];
}

/**
 * The HTTP connections that lead to Heddle. `new` are those that begin from now on, and `old` are the others. These two forms last
 * for seconds, and recognize a connection by its client's port.
 */
export type RedirectForm = "none" | "new" | "all" | "old";

/** @param hasDns DNS leads to Heddle too, in the form `all` */
export function redirectTable(
  { http, dns, spare }: RedirectedPorts,
  form: RedirectForm,
  hasDns = false,
): Table {
  const spares = `meta l4proto { tcp, udp } th dport { ${spare.join(", ")} }`;
  const isChanging = form === "new" || form === "old";
  const towards = (protocol: string, { ip, port }: HostPort) =>
    `${isWildcard({ ip, port }) ? "" : `${ip.includes(":") ? "ip6" : "ip"} daddr ${ip} `}${protocol} dport ${port}`;
  const rewrite = (protocol: string, address: HostPort, condition = "") =>
    `${towards(protocol, address)} ${condition}${protocol} dport set ${address.port + spareOffset}`;
  const condition = { none: "", all: "", new: "tcp sport @recent ", old: "tcp sport != @recent " }[form];
  const inward = [
    `${spares} drop`,
    `ip saddr ${ownSources} accept`,
    ...(isChanging
      ? http.map((each) => `${towards("tcp", each)} tcp flags & (syn | ack) == syn add @recent { tcp sport }`)
      : []),
    ...http.map((address) => rewrite("tcp", address, condition)),
    ...(hasDns && form === "all" ? dns : []).flatMap((each) => [rewrite("tcp", each), rewrite("udp", each)]),
  ];
  const outward = Object.entries({ tcp: [...http, ...dns], udp: dns }).flatMap(([protocol, addresses]) =>
    [...new Set(addresses.map(({ port }) => port))].map(
      (port) => `${protocol} sport ${port + spareOffset} ${protocol} sport set ${port}`,
    ),
  );
  const rules =
    form === "none"
      ? { input: [`iif != lo ${spares} drop`], output: [] }
      : { input: inward, output: outward };
  const parts = [
    // It starts empty in the forms that use it. In the others, a packet that is inside the previous rules still needs it.
    namedSet("recent", "inet_service; flags dynamic; size 65536", isChanging ? oneGroup([]) : undefined),
    baseChain({ name: "input", hook: "input", priority: 2000 }, rules.input),
    baseChain({ name: "output", hook: "output", priority: -450 }, rules.output),
  ];
  return { ...declared.tables.redirect, parts };
}
