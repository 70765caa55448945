/**
 * A name server in Docker's own list that containers no longer reach, because Heddle comes first, and `--upstream` names
 * other servers. A public server knows the same names as any other, so only a private one counts.
 */
import { isPublicIp } from "../../../base/addr/index.ts";
import type { Check } from "../check.ts";

export const engineDns: Check<object> = {
  name: "docker dns",
  read: () => ({}),
  judge(_, { engineDns }) {
    const { further = [], upstream = further, ofZones = [] } = engineDns ?? {};
    const [first] = further;
    if (first === undefined || isPublicIp(first) || [...upstream, ...ofZones].includes(first)) return [];
    return [{ code: "host-engine-dns", facts: { further } }];
  },
};
