/**
 * An IPsec policy of another program that takes the packets for containers. The probes provide the evidence, and the
 * policies provide the name. The fix is no single command, because deleting a policy in use ends its encryption.
 */
import { cidrFromIp, cidrOverlaps, parseIpWithPrefix } from "../../../base/addr/index.ts";
import type { Check } from "../check.ts";

/** A line of `ip -o xfrm policy` for outgoing packets, whose selector has only addresses, and no mark or interface. */
const outgoing = /^(src ([\da-f.:]+\/\d+) dst ([\da-f.:]+\/\d+)) \\\s+dir out (?!.*\b(?:mark|if_id) )(.*)$/gm;

export const ipsec: Check<string> = {
  name: "ipsec",
  read: (host, { probes }) => (probes?.losses.length ? host.run(["ip", "-o", "xfrm", "policy"]) : undefined),
  judge(policies, { pools }) {
    const found = [...policies.matchAll(outgoing)].flatMap(
      ([, selector = "", from = "", to = "", rest = ""]) => {
        const ends = [from, to].map((text) => parseIpWithPrefix(text));
        const pool = pools.find(({ cidr }) =>
          ends.every(({ ip, prefix }) => cidrOverlaps(cidr, cidrFromIp(ip, prefix))),
        );
        return pool ? [{ selector, pool: pool.cidr, isExemption: !/\btmpl |action block/.test(rest) }] : [];
      },
    );
    return found
      .filter(({ pool }) => !found.some((each) => each.isExemption && each.pool === pool))
      .map((facts) => ({ code: "host-ipsec", facts }));
  },
};
