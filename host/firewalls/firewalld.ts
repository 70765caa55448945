/**
 * firewalld rejects packets from links without a zone, and no rule of another table can override that. Container links
 * and the VXLAN device therefore go into its zone `trusted`; ports are opened in the zone that received the packets.
 * Each change is applied twice, to the running firewall and to its files, because `--reload` would discard runtime
 * settings of other programs.
 *
 * Packets that arrive without a tunnel need a policy, because a trusted source would also reach the host's own ports.
 * A new policy takes effect only by a reload, so the operator runs those commands.
 */
import { hash } from "node:crypto";
import { familyOf } from "../../base/addr/index.ts";
import { hostPrefix, vxlanDevice } from "../../overlay/index.ts";
import type { Command } from "../doctor/check.ts";
import { type Blocked, distinct, type Firewall } from "./firewall.ts";

const links = [`${hostPrefix}+`, vxlanDevice];

export const firewalld: Firewall = {
  name: "firewalld",
  owns: ({ filter: { by, table } }) => by === "nft" && table.endsWith(" firewalld"),
  open: (blocked) => {
    const zones = new Map<string, Set<string>>();
    for (const { zone, items } of blocked.map(zoneItemsOf)) {
      const known = zones.get(zone) ?? new Set();
      zones.set(zone, known);
      for (const item of items) known.add(item);
    }
    const each = (action: "add" | "remove") =>
      [...zones].flatMap(([zone, items]) => {
        const options = [`--zone=${zone}`, ...[...items].map((item) => `--${action}-${item}`)];
        return [
          ["firewall-cmd", "-q", ...options],
          ["firewall-cmd", "-q", "--permanent", ...options],
        ];
      });
    const policies = distinct(blocked.filter(({ flow }) => flow.kind === "direct").flatMap(policyFor));
    // The zone of a bridge may also have the uplink, so the operator decides whether it opens port 53.
    const isSafe = blocked.every(({ flow }) => flow.linkPrefix === undefined);
    if (policies.length === 0) return { commands: each("add"), reverse: each("remove"), isSafe };
    const commands = [...each("add"), ...policies, ["firewall-cmd", "-q", "--reload"]];
    return { commands, reverse: [], isSafe: false };
  },
};

function policyFor({ flow: { pool, packet } }: Blocked): Command[] {
  const name = `heddle-${hash("sha256", `${pool}`).slice(0, 6)}`;
  const rule = `rule family=ipv${familyOf(packet.to)} source address=${pool} accept`;
  const permanent = ["firewall-cmd", "-q", "--permanent"];
  // firewall-cmd takes only one kind of setting per call.
  const settings = ["--add-ingress-zone=ANY", "--add-egress-zone=trusted", `--add-rich-rule=${rule}`];
  return [
    [...permanent, `--new-policy=${name}`],
    ...settings.map((setting) => [...permanent, `--policy=${name}`, setting]),
  ];
}

interface ZoneItems {
  readonly zone: string;
  /** Names as in the `--add-` options. */
  readonly items: readonly string[];
}

function zoneItemsOf({ flow, trail }: Blocked): ZoneItems {
  switch (flow.kind) {
    case "vxlan":
    case "wireguard":
    case "control": {
      const { port, protocol } = flow.packet;
      return { zone: zoneOf(trail), items: [`port=${port}/${protocol}`] };
    }
    case "tunnel":
      return {
        zone: "trusted",
        items: [...links, flow.packet.inLink].map((link) => `interface=${link}`),
      };
    case "containers":
    case "outside":
    case "replies":
    case "direct":
    case "public":
    case "answers":
    case "loopback":
    case "names":
      // A bridge of Docker stays in its zone, because `trusted` would open every port of the host to it.
      if (flow.linkPrefix !== undefined)
        return { zone: zoneOf(trail), items: ["port=53/udp", "port=53/tcp"] };
      return { zone: "trusted", items: links.map((link) => `interface=${link}`) };
    default:
      return flow.kind satisfies never;
  }
}

/** Returns the zone from chains named `filter_IN_ZONE` and, below them, `filter_IN_ZONE_deny`. */
function zoneOf(trail: readonly string[]): string {
  const [zone] = trail.flatMap((name) => /^filter_IN_(.+)$/.exec(name)?.[1] ?? []);
  return zone ?? "public";
}
