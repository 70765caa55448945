/** Qdiscs, tc filters and the tcx programs of others. Filters copy every packet to the mirror, which counts the datagrams. */
import type { LinkRole } from "../site.ts";
import { mirrorLink } from "../twins.ts";
import type { Part } from "./part.ts";

const roles: readonly LinkRole[] = ["uplink", "wire", "way out", "container link", "heddle0"];
const hooks = ["ingress", "egress"] as const;
const copy = `protocol all u32 match u32 0 0 action mirred egress mirror dev ${mirrorLink} continue`;

/** None of them drops a packet at the rates of the comparison. */
const qdiscs = [
  "pfifo limit 10000",
  "bfifo limit 20mb",
  "htb direct_qlen 10000",
  "tbf rate 10gbit burst 10mb limit 20mb",
  "pfifo_fast",
  "fq_codel target 1s interval 10s",
  "fq flow_limit 1000",
  "prio",
  "sfq limit 10000",
  "netem delay 1ms limit 10000",
  "cake rtt 10s",
];

/** Several roles can mean one link, so a later qdisc replaces an earlier one, whose removal then finds nothing. */
const removal = (link: string, parent: string) => `tc qdisc delete dev ${link} ${parent} 2>/dev/null || true`;
const root = (link: string, qdisc: string) =>
  `${removal(link, "root")}; tc qdisc add dev ${link} root handle 1: ${qdisc}`;

export const queueParts: readonly Part[] = roles.flatMap((role) =>
  qdiscs.map((qdisc) => ({
    name: `${role}: qdisc ${qdisc.split(" ")[0]}`,
    isServed: role !== "heddle0",
    slot: `root of ${role}`,
    probe: root("probe", qdisc),
    apply: (site) => site.change(root(site.links[role], qdisc), removal(site.links[role], "root")),
  })),
);

export const filterParts: readonly Part[] = roles.flatMap((role): Part[] => [
  {
    name: `${role}: filter of htb`,
    isServed: false,
    slot: `root of ${role}`,
    apply(site) {
      const link = site.links[role];
      site.change(
        `${root(link, "htb direct_qlen 10000")}; tc filter add dev ${link} parent 1: ${copy}`,
        removal(link, "root"),
      );
    },
  },
  ...[
    "empty clsact",
    "ingress qdisc with a filter",
    ...hooks.map((hook) => `clsact with an ${hook} filter`),
  ].map(
    (kind): Part => ({
      name: `${role}: ${kind}`,
      isServed: false,
      slot: "ingress qdisc",
      apply(site) {
        const link = site.links[role];
        const qdisc = kind.includes("clsact") ? "clsact" : "ingress";
        const hook = hooks.find((each) => kind.includes(each));
        const filter = hook ? `tc filter add dev ${link} ${hook} ${copy}` : "";
        site.change(`tc qdisc add dev ${link} ${qdisc}; ${filter}`, removal(link, qdisc));
      },
    }),
  ),
]);

export const programParts: readonly Part[] = roles.flatMap((role) =>
  hooks.flatMap((hook) =>
    (["first", "last"] as const).map((position): Part => {
      const name = `${role}: tcx program, ${position} on ${hook}`;
      return {
        name,
        // Heddle's own programs stand next to the network stack.
        isServed: role !== "heddle0" && (position === "first") === (hook === "ingress"),
        apply: (site) => site.count(name, { link: site.links[role], hook, position }),
      };
    }),
  ),
);
